/** The agent of a Docker host. See docs/internals/adr/0021-docker-containers-by-label.md. */

import { proberByKind } from "../../../client/prober-by-kind.ts";
import type { SettingsReloadResult } from "../../../shared/config/reload.ts";
import { BoundedMap } from "../../../shared/core/bounded-map.ts";
import { errorMessage } from "../../../shared/core/mesh-error.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import type { Prober } from "../../../shared/probe/prober.ts";
import { type CleanupStack, startWithCleanup } from "../../../shared/process/cleanup-stack.ts";
import { repeatTogether } from "../../../shared/timing/repeat.ts";
import { systemClock as clock } from "../../../shared/timing/system-clock.ts";
import { type ApplicationConfig, commandOnlySettings } from "../application/config.ts";
import { type ApplicationProxy, openApplication } from "../application/open-application.ts";
import { planApplicationReload } from "../application/reload-plan.ts";
import { rejectRoleChange } from "../application/running-agent.ts";
import { defaultAgentId } from "../config/schema.ts";
import type { AgentConfig } from "../config.ts";
import type { RunningMachine } from "../machine/main.ts";
import { machinePages, programView } from "../machine/pages.ts";
import type { ConfigChange } from "../runtime/change.ts";
import { adminListener } from "../runtime/io/admin-listeners.ts";
import { applyProcessLimits } from "../runtime/io/process-limits.ts";
import { PROBERS_BY_KIND } from "../runtime/io/request-dependencies.ts";
import { ListenerSet } from "../runtime/listener-set.ts";
import {
  openRuntime,
  type ProcessRuntime,
  type RuntimeStartOptions,
  withKnownReplicas,
} from "../runtime/open-runtime.ts";
import { withOwnNames } from "../runtime/own-names.ts";
import { isDefaultSetting } from "../runtime/settings.ts";
import { openBridge } from "./bridge.ts";
import { BridgeGateway, type BridgeOptions } from "./bridge-gateway.ts";
import { withholdCallingContainers } from "./calling-containers.ts";
import type { DockerConfig } from "./config.ts";
import { ContainerPorts } from "./container-ports.ts";
import { Containers } from "./containers.ts";
import type { FormerPorts } from "./core/default-port.ts";
import { EngineFollower } from "./engine-follower.ts";
import { DockerEngine } from "./io/engine.ts";
import { containerInterfaces } from "./io/host-network.ts";
import { HostProcesses } from "./io/host-processes.ts";
import { SavedPortRules } from "./io/saved-port-rules.ts";
import { openImageFile, openPortFile, openRegistrationFile } from "./io/state-files.ts";
import { SavedMap } from "./saved-map.ts";
import { SavedRegistrations } from "./saved-registrations.ts";
import { ServiceProxies } from "./service-proxies.ts";
import { admitStartingContainers } from "./starting-containers.ts";
import { GuardContainer } from "./stop-guard/guard-container.ts";

/** The interval at which the proxies of services without containers are closed, and the stop guard is reviewed. */
const SWEEP_MS = 10_000;

/** Far more services than one host runs at a time. */
const MAX_REMEMBERED_SERVICES = 1_000;

interface DockerStartOptions extends RuntimeStartOptions, BridgeOptions {
  /** Default: those of `/proc`. */
  readonly processes?: HostProcesses;
}

/** @throws MeshError if Docker, the network rules, the admin port or the identity cannot be used */
export function runDockerAgent(
  config: DockerConfig,
  softwareVersion: string,
  options: DockerStartOptions = {},
): Promise<RunningMachine> {
  return startWithCleanup(options.signal, (cleanup) =>
    startDockerAgent(config, softwareVersion, options, cleanup),
  );
}

async function startDockerAgent(
  given: DockerConfig,
  version: string,
  options: DockerStartOptions,
  cleanup: CleanupStack,
): Promise<RunningMachine> {
  const gateway = new BridgeGateway(given.docker, options, cleanup);
  const savedRules = new SavedPortRules(given.stateDir);
  // At a boot, applications are starting already, so this step comes first.
  const restoreProblem = await savedRules.restore(gateway.run);
  // The bridge does not exist at the first start. `openBridge` tries again, and reports any failure.
  const hasBridge = await gateway.ensure().then(
    () => true,
    () => false,
  );
  const engine = new DockerEngine(given.engineSocket);
  cleanup.defer(() => engine.close());
  // A first start must fail before it uses a join token. At a boot, the agent prepares while Docker's API is still closed.
  if (!hasBridge) await cleanup.waitFor(reachDocker(engine, given));
  // Labels select each container's identity, so the first service of the host's token has no special meaning.
  const joining = { ...given, mayChangeServices: true };
  const runtime = await openRuntime(joining, version, { address: given.admin }, cleanup);
  const identity = runtime.joined?.identity;
  const first = withOwnNames(given, identity);
  const { log, security, changes } = runtime;
  if (restoreProblem !== undefined)
    log.error({ problem: restoreProblem }, "the containers' ports could not be closed early");
  const unused = commandOnlySettings(first);
  if (unused.length > 0) log.warn({ unused }, "these settings apply only to a command");
  let current = first;
  let isFileInForce = true;
  const { host, proxies, containers, hostProblems } = await serveContainers(
    () => current,
    engine,
    options.processes ?? new HostProcesses(),
    runtime,
    gateway,
    savedRules,
    cleanup,
  );
  const whyNotReady = (): string[] => [
    ...hostProblems(),
    ...whyNeverConnected(host),
    ...host.proxy.whyNotReady(),
  ];
  const pages = machinePages({
    version,
    config: () => current.sources,
    programs: () => proxies.all,
    isFileInForce: () => isFileInForce,
    whyNotReady,
  });
  const admin = new ListenerSet();
  const prepareAdmin = (config: DockerConfig, change: ConfigChange): void => {
    const mayMove = options.movesDefaultPorts === true && isDefaultSetting(config, "admin");
    admin.prepare(
      [adminListener(config, pages, { security, mayMove, isAnnounced: false })],
      change,
    );
  };
  await cleanup.open(
    () => changes.apply((change) => prepareAdmin(first, change), { takeOver: false }),
    () => changes.close().then(() => admin.close()),
  );

  const reload = async (read: () => AgentConfig): Promise<SettingsReloadResult> => {
    isFileInForce = false;
    const wanted = withOwnNames(read(), identity) as DockerConfig;
    rejectRoleChange(first.role, wanted.role);
    security.reload();
    const { programs, programOf } = current;
    const { applied, needRestart } = planApplicationReload(current, {
      ...wanted,
      programs,
      programOf,
    } as DockerConfig);
    // Nothing is applied in that case, because the proxies of new services would otherwise differ from the running ones.
    if (needRestart.length > 0) return { applied: [], needRestart: [...needRestart, ...applied] };
    await changes.apply((change) => {
      prepareAdmin(wanted, change);
      return host.reload(hostConfig(wanted), change);
    });
    current = wanted;
    const failed: string[] = [];
    for (const proxy of proxies.all) {
      const { program } = proxy.config;
      await proxy
        .reload(wanted.programOf(program))
        .catch((error: unknown) => failed.push(`${program}: ${errorMessage(error)}`));
    }
    containers.review();
    isFileInForce = failed.length === 0;
    return { applied, needRestart, failed };
  };

  applyProcessLimits(runtime);
  return {
    get adminAddress() {
      return admin.addresses.get("admin") ?? "";
    },
    isTls: security.certificates !== undefined,
    programs: () => proxies.all.map(programView),
    whyNotReady,
    reload,
    stop: cleanup.close,
  };
}

async function reachDocker(engine: DockerEngine, { docker }: DockerConfig): Promise<void> {
  await engine.negotiate();
  await engine.ensureNetwork(docker);
}

function openFormerPorts(
  { cache, log }: ProcessRuntime,
  cleanup: CleanupStack,
): SavedMap<FormerPorts> {
  const failed = (err: unknown): void => log.warn({ err }, "the found ports could not be saved");
  const ports = new SavedMap(openPortFile(cache, log), clock, failed, MAX_REMEMBERED_SERVICES);
  cleanup.defer(() => ports.stop());
  return ports;
}

interface ServedContainers {
  /** The proxy that looks up services and reports problems, even while no container has joined. It carries no calls. */
  readonly host: ApplicationProxy;
  readonly proxies: ServiceProxies;
  readonly containers: Containers;
  /** Returns the problems that affect all containers. */
  hostProblems(): string[];
}

async function serveContainers(
  config: () => DockerConfig,
  engine: DockerEngine,
  processes: HostProcesses,
  runtime: ProcessRuntime,
  gateway: BridgeGateway,
  savedRules: SavedPortRules,
  cleanup: CleanupStack,
): Promise<ServedContainers> {
  const { log, joined, cache, changes } = runtime;
  const host = await openApplication(
    withKnownReplicas(hostConfig(config()), joined),
    runtime,
    { traits: {}, member: joined?.identity },
    cleanup,
  );
  await changes.apply(host.start, { takeOver: false, signal: cleanup.signal });
  await cleanup.waitFor(reachDocker(engine, config()));
  const portBlocker = new ContainerPorts({
    clock,
    log,
    isProven: gateway.isProven,
    isSecured: joined !== undefined,
    meshRange: config().docker.containerRange,
    interfaces: containerInterfaces,
    install: (script) => gateway.run("nft", ["--file", "-"], script),
    save: (rules) =>
      savedRules.save(rules, async (path) => {
        const id = processes.ownContainerId();
        return id && engine.findOnHost(id, path);
      }),
  });
  cleanup.defer(() => portBlocker.stop());
  const prober = proberByKind(PROBERS_BY_KIND);
  const proxies = new ServiceProxies((service) => config().programOf(service), {
    ...runtime,
    portBlocker,
  });
  const registrations = new SavedRegistrations(
    openRegistrationFile(cache, log),
    proxies,
    clock,
    log,
  );
  cleanup.defer(() => registrations.stop());
  // With the containerd image store, a rebuild deletes the image of a running container, and with it the inherited labels.
  const images = new SavedMap(openImageFile(cache, log), clock, (err) =>
    log.warn({ err }, "the labels of the images could not be saved"),
  );
  cleanup.defer(() => images.stop());
  engine.useImageCache(images);
  const deps = {
    registrations,
    formerPorts: openFormerPorts(runtime, cleanup),
    usualPorts: new BoundedMap<ServiceKey, number>(MAX_REMEMBERED_SERVICES),
    clock,
    log,
    engine,
    processes,
    plane: host.proxy.plane,
    prober: {
      probe: (...probe) => portBlocker.applied().then(() => prober.probe(...probe)),
    } satisfies Prober,
    proxies,
    config,
    isSecured: joined !== undefined,
  };
  const containers = new Containers(deps);
  cleanup.defer(withholdCallingContainers(containers, deps));
  cleanup.defer(admitStartingContainers(containers, deps));
  const follower = new EngineFollower({
    ...deps,
    onChange: containers.update.bind(containers),
    onExit: containers.exited.bind(containers),
  });
  const admitsDirectCalls = (service: ServiceKey): boolean =>
    joined === undefined || portBlocker.isRestricted(service) === false;
  const read = Promise.withResolvers<void>();
  const bridgeProblem = await openBridge(
    { ...deps, containers, host, cache, admitsDirectCalls, containersRead: read.promise },
    gateway,
    cleanup,
  );
  // At a stop, all containers drain before any proxy closes, because a draining container may still make calls.
  cleanup.defer(() => follower.stop());
  cleanup.defer(() => proxies.close());
  cleanup.defer(() => containers.leave());
  const sweep = (): void =>
    void proxies
      .closeUnused(containers.activeServices(), clock.nowMs())
      .catch((err: unknown) => log.error({ err }, "an unused proxy did not stop cleanly"));
  cleanup.defer(repeatTogether(clock, SWEEP_MS, sweep));
  const guard = new GuardContainer(deps);
  const reviewGuard = (): void => {
    if (follower.problem === undefined) void guard.review();
  };
  cleanup.defer(repeatTogether(clock, SWEEP_MS, reviewGuard));
  const hostProblems = (): string[] =>
    [...new Set([follower.problem, bridgeProblem()])].flatMap((one) => one ?? []);
  host.proxy.addStatus({
    dockerProblems: () => [
      ...hostProblems().map((description) => ({ container: "", description, isBlocking: true })),
      ...containers.problems(),
      ...portBlocker.problems(),
      ...guard.problems,
    ],
  });
  await cleanup.waitFor(Promise.all([follower.start().then(read.resolve), guard.review()]));
  portBlocker.start(() =>
    follower.isConnected ? { managed: containers.all, all: follower.containers } : undefined,
  );
  containers.observe(() => void portBlocker.review());
  cleanup.defer(repeatTogether(clock, SWEEP_MS, () => void portBlocker.review()));
  await registrations.endFormer(containers.instanceKeys());
  return { host, proxies, containers, hostProblems };
}

/** Without a control plane, no container can be registered. A later outage leaves the registered containers working. */
function whyNeverConnected({ proxy: { plane } }: ApplicationProxy): string[] {
  const { isConnected, problem } = plane.connection;
  if (isConnected || plane.lastHeardAtMs !== undefined) return [];
  return [`no control plane has accepted the agent yet${problem ? `: ${problem}` : ""}`];
}

function hostConfig(config: DockerConfig): ApplicationConfig {
  return { ...config, id: config.id || defaultAgentId("docker"), admin: "127.0.0.1:0" };
}
