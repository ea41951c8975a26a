/** `npm run e2e -- NAME [FLAGS]` performs one end-to-end run. Without a name, it prints the usage. */

import { parseArgs } from "node:util";
import { differential } from "../conformance/differential/differential.ts";
import { gatewayConformance } from "../conformance/kubernetes/gateway-api/conformance.ts";
import { gatewayOperation } from "../conformance/kubernetes/gateway-api/operation.ts";
import { kubernetesMesh } from "../conformance/kubernetes/mesh/mesh.ts";
import { relayConformance } from "../conformance/relay.ts";
import { alarms } from "./alarms/alarms.ts";
import { application } from "./application/application.ts";
import { sessionCookies } from "./balancing/session-cookies.ts";
import { smallFleet } from "./balancing/small-fleet.ts";
import { clients } from "./clients/clients.ts";
import { natsOutage } from "./cluster/nats-outage.ts";
import { partition } from "./cluster/partition.ts";
import { rebalance } from "./cluster/rebalance.ts";
import { replicas } from "./cluster/replicas.ts";
import { dashboard } from "./dashboard/dashboard.ts";
import { deploy } from "./deploy/deploy.ts";
import { drain } from "./deploy/drain.ts";
import { headless } from "./deploy/headless.ts";
import { kill } from "./deploy/kill.ts";
import { grpcurl } from "./docs/grpcurl.ts";
import { edge } from "./edge/edge.ts";
import { failover } from "./failover/failover.ts";
import { grpc } from "./grpc/grpc.ts";
import { haproxy } from "./haproxy/haproxy.ts";
import { FULL_SCALE, type Run, type Scale, SMALL_SCALE } from "./harness/scale.ts";
import { identityClients } from "./identity/identity-clients.ts";
import { rotate } from "./identity/rotate.ts";
import { library } from "./library/library.ts";
import { rateLimit } from "./limits/rate-limit.ts";
import { nemesis } from "./nemesis/nemesis.ts";
import { outcomes } from "./outcomes/outcomes.ts";
import { threeMachines } from "./packages/three-machines.ts";
import { tutorial } from "./packages/tutorial.ts";
import { runSigtermDeploy } from "./programs/leave.ts";
import { runProgramSignalChecks } from "./programs/programs.ts";
import { registryFailover } from "./registries/registry-failover.ts";
import { reload } from "./reload/reload.ts";
import { canary } from "./routes/canary.ts";
import { rollout } from "./routes/rollout.ts";
import { soak } from "./soak/soak.ts";
import { systemd } from "./systemd/systemd.ts";
import { tcp } from "./tcp/tcp.ts";
import { transparent } from "./transparent/transparent.ts";
import { upgrade } from "./upgrade/upgrade.ts";
import { runWeightsScenario } from "./weights/weights.ts";
import { runXdsScenario } from "./xds/xds.ts";
import { xdsDeploy } from "./xds/xds-deploy.ts";

const RUNS: Readonly<Record<string, (scale: Scale, say: (line: string) => void) => Promise<Run>>> =
  {
    deploy,
    kill,
    headless,
    library,
    grpc,
    grpcurl: (_, say) => grpcurl(say),
    leave: runSigtermDeploy,
    programs: runProgramSignalChecks,
    reload,
    drain,
    sessions: sessionCookies,
    replicas,
    rebalance,
    "nats-outage": natsOutage,
    partition,
    nemesis,
    "three-machines": (_, say) => threeMachines(say),
    systemd: (_, say) => systemd(say),
    tutorial: (_, say) => tutorial(say),
    tcp,
    transparent,
    xds: runXdsScenario,
    "xds-deploy": xdsDeploy,
    "identity-clients": identityClients,
    "rate-limit": rateLimit,
    application: (_, say) => application(say),
    outcomes,
    haproxy,
    dashboard,
    alarms,
    "small-fleet": smallFleet,
    failover,
    clients,
    upgrade,
    weights: runWeightsScenario,
    canary,
    rollout,
    soak,
    rotate,
    "registry-failover": registryFailover,
    kubernetes: (_, say) => kubernetesMesh(say),
    differential: ({ only }, say) => differential(only, say),
    conformance: ({ only }, say) => relayConformance(only, say),
    "gateway-conformance": ({ only }, say) => gatewayConformance(only, say),
    "gateway-api": (_, say) => gatewayOperation(say),
    edge: ({ only }, say) => edge(only, say),
  };

const USAGE = `usage: npm run e2e -- ${Object.keys(RUNS).join("|")} [--json] [--small] [--seed N] [--own-nats] [--only SUITE] [--rps N] [--instances N] [--workers N] [--pictures FOLDER] [--checkout FOLDER] [--agents-first]`;

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      json: { type: "boolean", default: false },
      small: { type: "boolean", default: false },
      seed: { type: "string", default: "1" },
      "own-nats": { type: "boolean", default: false },
      only: { type: "string" },
      rps: { type: "string" },
      instances: { type: "string" },
      workers: { type: "string", default: "1" },
      pictures: { type: "string" },
      checkout: { type: "string" },
      "agents-first": { type: "boolean", default: false },
    },
  });
  const run = Object.hasOwn(RUNS, positionals[0] ?? "") ? RUNS[positionals[0] ?? ""] : undefined;
  if (run === undefined || positionals.length !== 1) {
    process.stderr.write(`${USAGE}\n`);
    return 2;
  }
  const base = values.small ? SMALL_SCALE : FULL_SCALE;
  const scale = {
    ...base,
    only: values.only,
    workers: Number(values.workers),
    requestsPerSecond: Number(values.rps ?? base.requestsPerSecond),
    instances: Number(values.instances ?? base.instances),
    dashboard: { ...base.dashboard, ...(values.pictures && { pictures: values.pictures }) },
    nemesis: { ...base.nemesis, seed: Number(values.seed), hasOwnNats: values["own-nats"] },
    upgrade: { checkout: values.checkout, agentsFirst: values["agents-first"] },
  };
  const { result, shortfalls } = await run(scale, (line) => process.stderr.write(`${line}\n`));
  for (const shortfall of shortfalls) process.stderr.write(`fell short: ${shortfall}\n`);
  if (values.json) process.stdout.write(`${JSON.stringify(result)}\n`);
  else
    for (const [name, figure] of Object.entries(result.figures))
      process.stdout.write(`${name.padEnd(30)} ${figure}\n`);
  return shortfalls.length === 0 ? 0 : 1;
}

// Calls `process.exit`, so that the `exit` listeners stop all child processes.
for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => process.exit(130));

main().then(
  (code) => process.exit(code),
  (error: unknown) => {
    process.stderr.write(`${error instanceof Error ? error.message : String(error)}\n`);
    process.exit(1);
  },
);
