import { existsSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { LocalInstance } from "../../../client/local-instance.ts";
import { AGENT_LABEL } from "../../../core/kubernetes/pod-readiness.ts";
import { joinHostPort } from "../../../core/model/host-port.ts";
import { startAdmin } from "../../../io/http/admin-listener.ts";
import type { KeptIdentity } from "../../../io/member/kept-identity.ts";
import { systemClock as clock } from "../../../io/system-clock.ts";
import type { Log } from "../../../ports/log.ts";
import type { Prober } from "../../../ports/prober.ts";
import { repeat } from "../../../timing/repeat.ts";
import type { AgentConfig } from "../config.ts";
import { isDebugCopy } from "./config.ts";
import { followPod } from "./io/follow-pod.ts";
import { PodHealth } from "./pod-health.ts";
import type { SidecarSettings } from "./pod-probes.ts";
import { followSelection, type Reload } from "./selection.ts";
import { type SidecarOptions, startSidecar } from "./sidecar.ts";

/** A replica of an earlier release gives a pod only the name of its account. */
const REJOIN_MS = 30_000;

interface OpenPod {
  readonly health: PodHealth;
  /** Call it once the agent runs. @returns the reload to use from then on */
  reloading(first: AgentConfig, reload: Reload): Reload;
  stop(): void;
}

/** Follows the readiness of the agent's pod. @param prober for all else */
export function openPodHealth(
  { sidecar, controlPlane, instances }: AgentConfig & { readonly sidecar: SidecarSettings },
  identity: KeptIdentity | undefined,
  prober: Prober,
  log: Log,
): OpenPod {
  const health = new PodHealth(sidecar, { clock, random: Math.random, prober, log });
  const stops = [(): void => health.stop()];
  if (isDebugCopy(sidecar))
    log.warn(
      {},
      `the pod lacks the label ${AGENT_LABEL}, as a copy for debugging does; it only calls others`,
    );
  const isFollowed = sidecar.probes !== undefined && instances.length > 0;
  if (identity !== undefined && isFollowed)
    stops.push(followPod(identity, controlPlane, clock, (readiness) => health.hear(readiness)));
  else if (isFollowed)
    health.hear({ state: "unavailable", detail: "the agent has no identity", current: false });
  const lacksName = ({ instance: { namespace, service } }: LocalInstance): boolean =>
    !identity?.svids().some(({ id }) => id.endsWith(`/ns/${namespace}/svc/${service}`));
  const rejoin = (): void => void (instances.some(lacksName) && identity?.refused());
  if (isFollowed) stops.push(repeat(clock, REJOIN_MS, rejoin));
  return {
    health,
    reloading: (first, reload) => followSelection(health, first, reload, log),
    stop: () => void stops.map((one) => one()),
  };
}

/** Opens the port for the kubelet. @returns closes it. @throws MeshError LISTEN_FAILED */
export async function openSidecar(
  { host, port, leaveFile }: SidecarSettings,
  agent: Pick<SidecarOptions, "isReady" | "isConnected" | "isServing" | "leave">,
): Promise<() => Promise<void>> {
  // The volume outlives a restart of the container.
  rmSync(leaveFile, { force: true });
  const fileOf = (step: string): string => join(dirname(leaveFile), step);
  const steps = {
    has: (step: string) => existsSync(fileOf(step)),
    add: (step: string) => writeFileSync(fileOf(step), ""),
  };
  const isAskedToLeave = () => existsSync(leaveFile);
  const sidecar = startSidecar({ ...agent, clock, steps, isAskedToLeave });
  const listener = await startAdmin(joinHostPort(host, port), sidecar.pages).catch(
    (error: unknown) => {
      sidecar.stop();
      throw error;
    },
  );
  return () => {
    sidecar.stop();
    return listener.stop();
  };
}
