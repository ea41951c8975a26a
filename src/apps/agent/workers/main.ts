/** The entry point of a worker process (`--workers`). A worker gets all state from the primary process. */

import { systemNameResolver } from "../../../shared/network/host-lookup.ts";
import { packCounters } from "./merged-counters.ts";
import "../../../shared/process/no-debugger.ts";
import { proberByKind } from "../../../client/prober-by-kind.ts";
import type { AcmeCertificateState } from "../../../proxy/gateway.ts";
import type { EndpointPools } from "../../../proxy/relay/endpoint-pools.ts";
import { newFastRandom } from "../../../shared/core/fast-random.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import { STOP_SIGNALS } from "../../../shared/core/signals.ts";
import { AdmissionQueues } from "../../../shared/listener/admission.ts";
import type { ListenerSpec } from "../../../shared/listener/listener.ts";
import type { ListenerSecurity } from "../../../shared/listener/listener-security.ts";
import { openListenerSecurity } from "../../../shared/listener/open-listener-security.ts";
import type { Log } from "../../../shared/log/log.ts";
import { createProgramLog } from "../../../shared/log/program-log.ts";
import { CleanupStack } from "../../../shared/process/cleanup-stack.ts";
import { prepareRuntime } from "../../../shared/process/prepare-runtime.ts";
import { systemClock as clock } from "../../../shared/timing/system-clock.ts";
import type { ApplicationConfig } from "../application/config.ts";
import { outboundListeners } from "../application/io/outbound-listeners.ts";
import { ServicePortManager } from "../application/service-ports.ts";
import type { GatewayConfig } from "../gateway/config.ts";
import type { ConfigChange } from "../runtime/change.ts";
import { ChangeQueue } from "../runtime/change-queue.ts";
import { applyProcessLimits } from "../runtime/io/process-limits.ts";
import { openRequestDependencies, PROBERS_BY_KIND } from "../runtime/io/request-dependencies.ts";
import { MeshProxy } from "../runtime/mesh-proxy.ts";
import type { ProxyConfig, ProxyPlan } from "../runtime/settings.ts";
import { TapForwarder } from "./forwarded-tap.ts";
import type { ToPrimary, ToWorker, WorkerQuery, WorkerResponses } from "./messages.ts";
import { takeSnapshot } from "./metrics-snapshot.ts";
import { PrimaryLink } from "./primary-link.ts";
import { ProcessPermits } from "./process-permits.ts";
import { callerServicesOf, type WorkerSettings, workerPlanOf } from "./settings.ts";
import { WorkerIdentity } from "./worker-identity.ts";

type Message = ToWorker<WorkerSettings>;

const send = (message: ToPrimary): void => void process.send?.(message, () => undefined);

function noControlPlane(): never {
  throw new Error("only the primary talks to the control plane");
}

const ALONE = {
  clock,
  random: newFastRandom(Math.floor(Math.random() * 2 ** 32)),
  newId: () => crypto.randomUUID(),
  watchSource: { open: noControlPlane },
  attachSource: { open: noControlPlane },
  openApi: noControlPlane,
  placeInstance: noControlPlane,
  lastKnownGood: { load: () => undefined, save: () => Promise.resolve() },
  prober: proberByKind(PROBERS_BY_KIND),
  nameResolver: systemNameResolver,
};

interface WorkerRole {
  listeners(plan: ProxyPlan, change: ConfigChange): ListenerSpec[];
  useIssued?(issued: AcmeCertificateState): void;
}

async function roleOf(
  { config }: ProxyPlan,
  proxy: MeshProxy,
  deps: {
    readonly pools: EndpointPools;
    readonly admission: AdmissionQueues;
    readonly log: Log;
    readonly security: ListenerSecurity;
  },
): Promise<WorkerRole> {
  if (!isGateway(config)) {
    const { keepTcpPortsOpen } = config as ApplicationConfig;
    const servicePorts = new ServicePortManager(
      proxy.plane.table,
      clock,
      deps.log,
      keepTcpPortsOpen,
    );
    const options = { ...deps, handler: proxy.plane.path, servicePorts };
    return {
      listeners({ config: wanted, upstreams = [] }) {
        const { listen, tcp } = wanted as ApplicationConfig;
        return outboundListeners({ listen, mayMove: false, tcp, upstreams }, options);
      },
    };
  }
  const [{ createPublicListeners: publicListenersOf }, { gatewaySettings }] = await Promise.all([
    import("../gateway/main.ts"),
    import("../gateway/config.ts"),
  ]);
  const listeners = publicListenersOf(config, proxy, deps);
  return {
    // Skip the certificate checks, because the primary has already rejected or reported unusable certificates.
    listeners: (plan, change) =>
      listeners.prepare(gatewaySettings(plan.config as GatewayConfig), "none", change),
    useIssued: (issued) => listeners.certificates.useIssued(issued),
  };
}

function isGateway(config: ProxyConfig): config is GatewayConfig {
  return "role" in config && config.role === "gateway";
}

/** @returns the handler for all later messages */
async function start({
  settings: first,
  credentials,
  issued,
}: Extract<Message, { type: "start" }>): Promise<(message: Message) => void> {
  const { softwareVersion, traits } = first;
  const { config } = workerPlanOf(first);
  const cleanup = new CleanupStack();
  const log = createProgramLog({ env: process.env, name: "agent", format: config.logFormat });
  const security = openListenerSecurity(config, clock, log);
  const identity = credentials && new WorkerIdentity(credentials);
  const admission = new AdmissionQueues();
  const permits = new ProcessPermits(send);
  const { pools, ...sending } = await openRequestDependencies(
    config,
    { softwareVersion, log, admission, identity, permits },
    cleanup,
  );
  const tap = new TapForwarder(clock, (records) => send({ type: "tapped", records }));
  let link: PrimaryLink | undefined;
  let sources: readonly string[] = [];
  const proxy = new MeshProxy(config, traits, {
    ...ALONE,
    ...sending,
    softwareVersion,
    log,
    tap,
    sources: () => sources,
    openUplink(options) {
      link = new PrimaryLink(options, send);
      return link;
    },
  });
  const changes = new ChangeQueue();
  cleanup.defer(() => proxy.traces.stop());
  cleanup.defer(() => proxy.plane.stop());
  cleanup.defer(() => proxy.closeListeners());
  cleanup.defer(() => changes.close());
  const role = await roleOf(first.plan, proxy, { pools, admission, log, security });
  if (issued) role.useIssued?.(issued);

  const prepare = async (settings: WorkerSettings, change: ConfigChange): Promise<void> => {
    const { plan, addresses } = settings;
    const specs = role
      .listeners(plan, change)
      .map((spec) => ({ ...spec, address: addresses.get(spec.key) ?? spec.address }));
    await proxy.prepare(workerPlanOf(settings), specs, change);
    change.onCommit(() => {
      sources = callerServicesOf(plan);
      for (const { instance } of plan.instances ?? []) proxy.plane.allowSocket(instance.address);
    });
  };
  // `takeOver` lets the worker bind ports that the primary has already bound.
  const apply = (settings: WorkerSettings): Promise<void> =>
    changes.apply((change) => prepare(settings, change), { takeOver: true });
  const exit = (code: number): Promise<void> => cleanup.close().finally(() => process.exit(code));

  let applied = apply(first);
  await applied;
  applyProcessLimits({ log, admission });
  send({ type: "listening" });
  const answers: {
    [Asked in WorkerQuery]: () => WorkerResponses[Asked] | Promise<WorkerResponses[Asked]>;
  } = {
    metrics: () => takeSnapshot(proxy.metrics()),
    traffic: () => proxy.traffic().then(packCounters),
    reloaded: () => applied.then(() => true),
  };
  const handlers: {
    [Type in Message["type"]]?: (message: Extract<Message, { type: Type }>) => unknown;
  } = {
    service: (change) => link?.changed(change),
    shares: ({ shares }) => link?.options.limits.apply({ shares, toWatch: [] }),
    permit: (notice) => permits.received(notice),
    "permit-share": (notice) => permits.received(notice),
    credentials: (message) => identity?.replace(message.credentials),
    issued: (message) => role.useIssued?.(message.issued),
    tap: ({ service }) => tap.open(service),
    ask: async ({ id, question }) =>
      send({ type: "answer", id, answer: await answers[question]() }),
    reload({ settings }) {
      try {
        security.reload();
      } catch {
        // Ignore an unusable file, because the primary has already reported it.
      }
      applied = apply(settings).catch((err: unknown) => {
        if (err instanceof MeshError && err.code === "DRAINING") return;
        // After this worker exits, the primary starts a new worker with the new settings.
        log.error({ err }, "a worker cannot apply the new settings, and exits");
        void exit(1);
      });
    },
    stop: () => exit(0),
  };
  return (message) => void handlers[message.type]?.(message as never);
}

// The primary has already checked this version of Node.
void prepareRuntime("agent");
// A supervisor may signal all processes; the primary drains before it stops its workers.
for (const signal of [...STOP_SIGNALS, "SIGHUP", "SIGUSR2"]) process.on(signal, () => undefined);
process.on("disconnect", () => process.exit(1));

const early: Message[] = [];
let handle = (message: Message): void => void early.push(message);
process.on("message", (message: Message) => {
  if (message.type !== "start") return handle(message);
  void start(message).then((handler) => {
    handle = handler;
    for (const one of early.splice(0)) handler(one);
  });
});
