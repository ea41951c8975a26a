/** `npm run e2e -- NAME [FLAGS]` performs one end-to-end run. Without a name, it prints the usage. */

import { parseArgs } from "node:util";
import { runDifferential } from "../conformance/differential/differential.ts";
import { runGatewayConformance } from "../conformance/kubernetes/gateway-api/conformance.ts";
import { runGatewayApiTest } from "../conformance/kubernetes/gateway-api/operation.ts";
import { runKubernetesMesh } from "../conformance/kubernetes/mesh/mesh.ts";
import { runRollingUpdates } from "../conformance/kubernetes/mesh/rolling-updates.ts";
import { runKubernetesNodes } from "../conformance/kubernetes/several-nodes/scenario.ts";
import { runProxyConformance } from "../conformance/relay.ts";
import { runAlarmsTest } from "./alarms/alarms.ts";
import { runApplicationTest } from "./application/application.ts";
import { runSessionCookieTest } from "./balancing/session-cookies.ts";
import { runSmallFleetTest } from "./balancing/small-fleet.ts";
import { runCallersTest } from "./callers/callers.ts";
import { runClientContractTest } from "./clients/clients.ts";
import { runClosedTest } from "./closed/closed.ts";
import { runNatsOutageTest } from "./cluster/nats-outage.ts";
import { runPartitionTest } from "./cluster/partition.ts";
import { runRebalanceTest } from "./cluster/rebalance.ts";
import { runReplicaFaultTest } from "./cluster/replicas.ts";
import { runComposeTest } from "./compose/compose.ts";
import { runComposeStacks } from "./compose-stacks/compose-stacks.ts";
import { runDashboardTest } from "./dashboard/dashboard.ts";
import { runDeployTest } from "./deploy/deploy.ts";
import { runDrainTest } from "./deploy/drain.ts";
import { runControlPlaneOutage } from "./deploy/headless.ts";
import { runKillTest } from "./deploy/kill.ts";
import { runDockerTest } from "./docker/docker.ts";
import { runGrpcurlDocsTest } from "./docs/grpcurl.ts";
import { runEdgeTest } from "./edge/edge.ts";
import { runExternalServices } from "./external/external.ts";
import { runFailoverTest } from "./failover/failover.ts";
import { runFrameworksTest } from "./frameworks/frameworks.ts";
import { runGrpcTest } from "./grpc/grpc.ts";
import { runGrpcRulesTest } from "./grpc-rules/grpc-rules.ts";
import { runHaproxyTest } from "./haproxy/haproxy.ts";
import { FULL_SCALE, type RunOutcome, type RunScale, SMALL_SCALE } from "./harness/scale.ts";
import { runIdentityClients } from "./identity/identity-clients.ts";
import { runRotateScenario } from "./identity/rotate.ts";
import { runIncidents } from "./incidents/incidents.ts";
import { runLibraryScenario } from "./library/library.ts";
import { runRateLimitScenario } from "./limits/rate-limit.ts";
import { runMaintenanceTest } from "./maintenance/maintenance.ts";
import { runMirrorsScenario } from "./mirrors/mirrors.ts";
import { runNemesis } from "./nemesis/nemesis.ts";
import { runOnceTest } from "./once/once.ts";
import { runOutcomesScenario } from "./outcomes/outcomes.ts";
import { runThreeMachines } from "./packages/three-machines.ts";
import { runTutorial } from "./packages/tutorial.ts";
import { runSigtermDeploy } from "./programs/leave.ts";
import { runProgramSignalChecks } from "./programs/programs.ts";
import { runRegionsScenario, runRegionsUpgrade } from "./regions/regions.ts";
import { runRegistryFailover } from "./registries/registry-failover.ts";
import { runReloadScenario } from "./reload/reload.ts";
import { runCanaryScenario } from "./routes/canary.ts";
import { runPipelinesScenario } from "./routes/pipelines.ts";
import { runRolloutScenario } from "./routes/rollout.ts";
import { runSoakScenario } from "./soak/soak.ts";
import { runSystemdScenario } from "./systemd/systemd.ts";
import { runTcpScenario } from "./tcp/tcp.ts";
import { runTransparencyChecks } from "./transparent/transparent.ts";
import { runUpgradeScenarios } from "./upgrade/upgrade.ts";
import { runWeightsScenario } from "./weights/weights.ts";
import { runXdsScenario } from "./xds/xds.ts";
import { runXdsDeployScenario } from "./xds/xds-deploy.ts";

const RUNS: Readonly<
  Record<string, (scale: RunScale, say: (line: string) => void) => Promise<RunOutcome>>
> = {
  deploy: runDeployTest,
  docker: (_, say) => runDockerTest(say),
  closed: ({ only }, say) => runClosedTest(only, say),
  compose: runComposeTest,
  "compose-stacks": ({ only }, say) => runComposeStacks(only, say),
  kill: runKillTest,
  headless: runControlPlaneOutage,
  library: runLibraryScenario,
  grpc: runGrpcTest,
  "grpc-rules": runGrpcRulesTest,
  grpcurl: (_, say) => runGrpcurlDocsTest(say),
  leave: runSigtermDeploy,
  programs: runProgramSignalChecks,
  reload: runReloadScenario,
  drain: runDrainTest,
  maintenance: runMaintenanceTest,
  once: runOnceTest,
  sessions: runSessionCookieTest,
  replicas: runReplicaFaultTest,
  rebalance: runRebalanceTest,
  "nats-outage": runNatsOutageTest,
  partition: runPartitionTest,
  nemesis: runNemesis,
  regions: runRegionsScenario,
  "regions-upgrade": runRegionsUpgrade,
  "three-machines": (_, say) => runThreeMachines(say),
  systemd: (_, say) => runSystemdScenario(say),
  tutorial: (_, say) => runTutorial(say),
  tcp: runTcpScenario,
  transparent: runTransparencyChecks,
  external: runExternalServices,
  xds: runXdsScenario,
  "xds-deploy": runXdsDeployScenario,
  "identity-clients": runIdentityClients,
  "rate-limit": runRateLimitScenario,
  application: (_, say) => runApplicationTest(say),
  outcomes: runOutcomesScenario,
  callers: runCallersTest,
  haproxy: runHaproxyTest,
  dashboard: runDashboardTest,
  alarms: runAlarmsTest,
  incidents: runIncidents,
  "small-fleet": runSmallFleetTest,
  failover: runFailoverTest,
  clients: runClientContractTest,
  frameworks: runFrameworksTest,
  upgrade: runUpgradeScenarios,
  weights: runWeightsScenario,
  canary: runCanaryScenario,
  rollout: runRolloutScenario,
  pipelines: runPipelinesScenario,
  soak: runSoakScenario,
  rotate: runRotateScenario,
  "registry-failover": runRegistryFailover,
  kubernetes: (_, say) => runKubernetesMesh(say),
  "kubernetes-nodes": ({ only }, say) => runKubernetesNodes(only, say),
  "kubernetes-rollouts": (_, say) => runRollingUpdates(say),
  differential: ({ only }, say) => runDifferential(only, say),
  conformance: ({ only }, say) => runProxyConformance(only, say),
  "gateway-conformance": ({ only }, say) => runGatewayConformance(only, say),
  "gateway-api": (_, say) => runGatewayApiTest(say),
  edge: ({ only }, say) => runEdgeTest(only, say),
  mirrors: ({ only }, say) => runMirrorsScenario(only, say),
};

const USAGE = `usage: npm run e2e -- ${Object.keys(RUNS).join("|")} [--json] [--small] [--seed N] [--own-nats] [--only SUITE] [--keep] [--rps N] [--instances N] [--workers N] [--pictures FOLDER] [--checkout FOLDER] [--agents-first]`;

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      json: { type: "boolean", default: false },
      small: { type: "boolean", default: false },
      seed: { type: "string", default: "1" },
      "own-nats": { type: "boolean", default: false },
      only: { type: "string" },
      keep: { type: "boolean", default: false },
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
    keepsContainers: values.keep,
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
