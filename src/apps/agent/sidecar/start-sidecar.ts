import { existsSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { DEFAULT_DRAIN_DEADLINE_MS } from "../../../client/default-drain.ts";
import type { LocalInstance } from "../../../client/local-instance.ts";
import { proberByKind } from "../../../client/prober-by-kind.ts";
import type { ManagedIdentity } from "../../../identity/member/managed-identity.ts";
import { isUpstreamAddress, USUAL_DOMAIN } from "../../../routing/core/upstream.ts";
import { joinHostPort } from "../../../shared/core/host-port.ts";
import { readOrEmpty } from "../../../shared/files/text-file.ts";
import { startAdminPort } from "../../../shared/http/admin-listener.ts";
import { ACCOUNT_FOLDER } from "../../../shared/kubernetes/core/account-folder.ts";
import { AGENT_LABEL, withoutVerdict } from "../../../shared/kubernetes/core/pod-readiness.ts";
import type { Log } from "../../../shared/log/log.ts";
import { podNamesOf } from "../../../shared/network/pod-names.ts";
import type { CleanupStack } from "../../../shared/process/cleanup-stack.ts";
import { pause } from "../../../shared/timing/pause.ts";
import { repeatEvery } from "../../../shared/timing/repeat.ts";
import { systemClock as clock } from "../../../shared/timing/system-clock.ts";
import { openApplication } from "../application/open-application.ts";
import { type RunningAgent, startApplication } from "../application/running-agent.ts";
import { PROBERS_BY_KIND } from "../runtime/io/request-dependencies.ts";
import type { MeshProxy } from "../runtime/mesh-proxy.ts";
import { type ProcessRuntime, withKnownReplicas } from "../runtime/open-runtime.ts";
import { openWorkloadDir } from "../workload/open-workloads.ts";
import { isDebugCopy, type SidecarConfig } from "./config.ts";
import { forwardedProbePages } from "./forwarded-probes.ts";
import { watchPodReadiness } from "./io/follow-pod.ts";
import { isFromNode } from "./io/node-addresses.ts";
import { redirectVerifier } from "./io/port-redirects.ts";
import { PodFacts } from "./pod-facts.ts";
import { PodHealth } from "./pod-health.ts";
import type { SidecarSettings } from "./pod-probes.ts";
import { RolloutHold } from "./rollout-hold.ts";
import { type SidecarOptions, startKubeletPages } from "./sidecar.ts";

/** The interval of new joins while a service has no certificate. A replica that may not read pods certifies only the account name. */
const REJOIN_MS = 30_000;

/** Settings that cannot be reloaded, because the pod's other containers received these addresses at creation. */
const IN_POD_SPEC = ["listen", "admin", "upstream"];

/** The longest time for which the start of an application waits for its first registration. */
const REGISTRATION_WAIT_MS = 10_000;

const LINGER_CHECK_MS = 100;

const KUBE_PROXY_LAG_MS = 2_000;

/** @throws MeshError */
export async function startPodAgent(
  given: SidecarConfig,
  runtime: ProcessRuntime,
  cleanup: CleanupStack,
): Promise<RunningAgent> {
  const { log, joined } = runtime;
  const config = withKnownReplicas(given, joined);
  const identity = joined?.identity;
  await openWorkloadDir(config, identity, log, cleanup);
  const steps = savedSteps(config.sidecar);
  const clusterCa = readOrEmpty(join(ACCOUNT_FOLDER, "ca.crt"));
  const facts = new PodFacts(identity === undefined, clusterCa, log);
  const health = followPod(config, identity, facts, log, cleanup);
  // The port for the kubelet opens first and closes last, so that it can answer the hooks that wait for the drain.
  let proxy: MeshProxy | undefined;
  const started = Promise.withResolvers<RunningAgent>();
  let stopLingering: (() => void) | undefined;
  cleanup.defer(() => stopLingering?.());
  const isConnected = (): boolean => proxy?.plane.connection.isConnected === true;
  const patientUntilMs = clock.nowMs() + (steps.has("connected") ? 0 : REGISTRATION_WAIT_MS);
  /** Callers that find no instance turn to Kubernetes, which would lead them to the application in plaintext. */
  const mustRegisterFirst = (): boolean =>
    health.mayBePublished &&
    clock.nowMs() < patientUntilMs &&
    proxy?.plane.instances().some(({ status }) => status !== "registered") === true;
  const hold = new RolloutHold(clock, log);
  const mayReplaceOldPod = (): boolean =>
    proxy?.whyNotServing().length === 0 &&
    !hold.isHeld(proxy.plane.table, facts.addTo(config).instances[0]?.instance);
  const state = {
    isConnected,
    isReady: () => proxy?.whyNotReady().length === 0 && !mustRegisterFirst(),
    isServing: () =>
      !health.isBlocked && (mayReplaceOldPod() || (health.isHeldBack && isConnected())),
    steps,
    // Like a terminating endpoint in kube-proxy, the instance remains a last resort while its application serves.
    async leave() {
      const agent = await started.promise;
      health.isLeaving = true;
      proxy?.instances.drainPlainCallers();
      const { drainDeadline = DEFAULT_DRAIN_DEADLINE_MS } = config;
      // Once this pod drains, callers may turn to kube-proxy, which must know of the deletion by then.
      const waitMs = facts.isMixed ? Math.min(KUBE_PROXY_LAG_MS, drainDeadline / 2) : 0;
      await pause(clock, waitMs);
      await proxy?.instances.drain(drainDeadline - waitMs);
      const isDown = () => proxy?.plane.instances().every((one) => one.health !== "healthy");
      const leaveIfDown = (): void => {
        // The drain above has waited for a lost control plane already, and the grace period has no time for a second wait.
        if (isDown()) agent.leave(isConnected() ? undefined : 0).catch(() => undefined);
      };
      stopLingering = repeatEvery(clock, LINGER_CHECK_MS, leaveIfDown);
    },
  };
  await openKubeletPort(config.sidecar, config.adminHosts, state, log, cleanup);
  const hosts = readOrEmpty("/etc/hosts");
  const podNames = podNamesOf(
    readOrEmpty("/etc/resolv.conf"),
    hosts,
    isUpstreamAddress,
    config.sidecar.clusterDomain,
  );
  checkAliases(config, podNames.domain, hosts, log);
  const traits = {
    passesOutside: true,
    refusesOutside: config.refuseOutsideHosts,
    isInPod: true,
    podNames,
  };
  const options = {
    traits,
    member: identity,
    prober: health,
    portBlocker: redirectVerifier(config),
    fixed: IN_POD_SPEC,
  };
  const application = await openApplication(facts.addTo(config), runtime, options, cleanup);
  const agent = await startApplication(config.role, application, runtime, cleanup);
  ({ proxy } = application);
  started.resolve(agent);
  return { ...agent, reload: facts.applyBy(agent.reload, config) };
}

/** A client that finds no alias for a fully qualified name would reach the Service without mutual TLS. */
function checkAliases(
  { upstream }: SidecarConfig,
  domain: string | undefined,
  hosts: string,
  log: Log,
): void {
  const isQualified = upstream.some(({ names }) => names.length > 1);
  if (!isQualified || domain === undefined || domain === USUAL_DOMAIN) return;
  if (!hosts.includes(`.svc.${domain}`))
    log.warn(
      {},
      `calls to upstreams by names that end in ${domain} may go around the mesh; inject the pod with --cluster-domain ${domain}`,
    );
}

function followPod(
  { sidecar, controlPlane, instances }: SidecarConfig,
  identity: ManagedIdentity | undefined,
  facts: PodFacts,
  log: Log,
  cleanup: CleanupStack,
): PodHealth {
  const prober = proberByKind(PROBERS_BY_KIND);
  const health = new PodHealth(sidecar, { clock, random: Math.random, prober, log });
  health.onCondition = () => facts.update({ condition: health.condition });
  cleanup.defer(() => health.stop());
  if (isDebugCopy(sidecar))
    log.warn(
      {},
      `the pod lacks the label ${AGENT_LABEL}, as a copy for debugging does; it only calls others`,
    );
  const isFollowed = sidecar.probes !== undefined && instances.length > 0;
  if (identity !== undefined) {
    const stop = watchPodReadiness(identity, controlPlane, clock, (readiness) => {
      const { placement, state } = readiness;
      if (placement !== undefined) facts.update({ placement });
      if (instances.length > 0) health.updateReadiness(readiness);
      // A pod that only makes calls needs nothing but its zone, which never changes.
      else if (placement || state === "unavailable") stop();
    });
    cleanup.defer(stop);
  } else if (isFollowed)
    health.updateReadiness(withoutVerdict("unavailable", "the agent has no identity"));
  const lacksName = ({ instance: { namespace, service } }: LocalInstance): boolean =>
    !identity?.svids().some(({ id }) => id.endsWith(`/ns/${namespace}/svc/${service}`));
  const rejoin = (): void => void (instances.some(lacksName) && identity?.markRefusedByReplica());
  if (isFollowed) cleanup.defer(repeatEvery(clock, REJOIN_MS, rejoin));
  return health;
}

function savedSteps({ leaveFile }: SidecarSettings): SidecarOptions["steps"] {
  const fileOf = (step: string): string => join(dirname(leaveFile), step);
  return {
    has: (step) => existsSync(fileOf(step)),
    add: (step) => writeFileSync(fileOf(step), ""),
  };
}

/** @throws MeshError LISTEN_FAILED */
async function openKubeletPort(
  settings: SidecarSettings,
  adminHosts: readonly string[],
  agent: Pick<SidecarOptions, "isReady" | "isConnected" | "isServing" | "leave" | "steps">,
  log: Log,
  cleanup: CleanupStack,
): Promise<void> {
  const { host, port, leaveFile, nodeIp } = settings;
  // Removes an old drain request file, because the volume survives a container restart.
  rmSync(leaveFile, { force: true });
  const isAskedToLeave = () => existsSync(leaveFile);
  const sidecar = startKubeletPages({ ...agent, clock, isAskedToLeave });
  cleanup.defer(sidecar.stop);
  const forwarded = forwardedProbePages(settings, {
    clock,
    log,
    prober: proberByKind(PROBERS_BY_KIND),
    isFromNode: (address) => isFromNode(address, nodeIp),
  });
  const pages = { ...forwarded, ...sidecar.pages };
  await cleanup.open(
    () => startAdminPort(joinHostPort(host, port), pages, { adminHosts }),
    (listener) => listener.stop(),
  );
}
