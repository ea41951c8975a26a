import { isDeepStrictEqual } from "node:util";
import { withLabelsOf } from "../../../client/local-instance.ts";
import { planReload, type Reloaded } from "../../../config/reload.ts";
import { liveKeysOf } from "../../../config/setting.ts";
import { MeshError } from "../../../core/model/mesh-error.ts";
import type { InboundInstance } from "../../../data-plane/inbound-address.ts";
import type { PublicPort } from "../../../ports/gateway.ts";
import { agentSchema } from "../config/schema.ts";
import type { AgentConfig } from "../config.ts";
import { gatewaySchema } from "../gateway/config.ts";

const LIVE = liveKeysOf(agentSchema.shape);
const LIVE_OF_GATEWAY: readonly string[] = liveKeysOf(gatewaySchema.shape);

/** Fields that are derived from a setting. */
const SETTING_OF: Readonly<Record<string, string>> = {
  subscribeAll: "subscribe",
  isControlPlaneDefault: "controlPlane",
};

/** Applying the rest would remove all instances, and start none. @throws MeshError INVALID_ARGUMENT */
export function refuseOtherForm(running: AgentConfig, wanted: AgentConfig): void {
  if ((running.programs === undefined) === (wanted.programs === undefined)) return;
  const message =
    "adding or removing the setting programs needs a restart; `programs: []` stops all of them";
  throw new MeshError("INVALID_ARGUMENT", message);
}

/** Which of the wanted settings a running agent takes. */
export function planAgentReload(
  running: AgentConfig,
  wanted: AgentConfig,
): Reloaded & { readonly settings: AgentConfig } {
  const held = heldBack(running, wanted);
  const { instances, waiting } = besideInboundPorts(running.instances, wanted.instances);
  const live = LIVE.filter((name) => !held.includes(name));
  const plan = planReload(running, { ...wanted, instances, sources: running.sources }, live);
  const own = planGatewayReload(running, wanted);
  const applied = [...plan.applied, ...own.applied];
  const sources = running.sources.map((old) => {
    const isApplied = applied.some((name) => old.name.split(".")[0] === name);
    return (isApplied ? wanted.sources.find(({ name }) => name === old.name) : undefined) ?? old;
  });
  const names = plan.needRestart.flatMap((name) =>
    name === "gateway" ? own.needRestart : (SETTING_OF[name] ?? name),
  );
  return {
    settings: { ...plan.settings, ...(own.gateway && { gateway: own.gateway }), sources },
    applied,
    needRestart: [
      ...new Set(names),
      ...waiting.map((key) => `instance ${key}, which has an inbound port`),
    ],
  };
}

/** Ports open only at the start, but one that stays for HTTPS takes other certificates. */
function planGatewayReload(running: AgentConfig, wanted: AgentConfig) {
  if (running.gateway === undefined) return { applied: [], needRestart: [] };
  const left = [...(wanted.gateway?.ports ?? [])];
  const ports = running.gateway.ports.map((port) => {
    const at = left.findIndex(
      ({ flag, listen, scheme }) =>
        flag === port.flag &&
        scheme === port.scheme &&
        (flag !== "listeners" || listen === port.listen),
    );
    const { certificates = [] } = (at === -1 ? undefined : left.splice(at, 1)[0]) ?? {};
    // Until a restart turns ACME on, the port needs its files.
    const isTaken = at !== -1 && (certificates.length > 0 || port.takesIssued);
    return isTaken ? { ...port, certificates } : port;
  });
  const isInForce = (flag: string, part: (port: PublicPort) => unknown): boolean => {
    const of = (all: readonly PublicPort[] = []) =>
      all.filter((one) => one.flag === flag).map(part);
    return isDeepStrictEqual(of(ports), of(wanted.gateway?.ports));
  };
  const isApplied = (name: string): boolean =>
    name === "listeners"
      ? isInForce(name, (port) => port)
      : LIVE_OF_GATEWAY.includes(name) && isInForce("--https", (port) => port.certificates);
  const changes = gatewayChanges(running, wanted);
  return {
    gateway: { ...running.gateway, ports },
    applied: changes.filter(isApplied),
    needRestart: changes.filter((name) => !isApplied(name)),
  };
}

/** The settings that `gateway` is made of are no fields of the configuration. */
function gatewayChanges(running: AgentConfig, wanted: AgentConfig): string[] {
  const before = new Map(running.sources.map(({ name, value }) => [name, value]));
  return wanted.sources.flatMap(({ name, value }) => {
    const isOwn = !((name.split(".")[0] ?? "") in wanted);
    return isOwn && !isDeepStrictEqual(before.get(name), value) ? name : [];
  });
}

/** Inbound ports open only at the start, so an instance that has or gets one stays as it is, but for its labels. It can be removed. */
function besideInboundPorts(
  running: readonly InboundInstance[],
  wanted: readonly InboundInstance[],
): { readonly instances: readonly InboundInstance[]; readonly waiting: readonly string[] } {
  const before = new Map(running.map((local) => [local.key, local]));
  const waiting = instanceChanges(running, wanted)
    .started.filter(({ key, inbound }) => (inbound ?? before.get(key)?.inbound) !== undefined)
    .map(({ key }) => key);
  const instances = wanted.flatMap((local) =>
    waiting.includes(local.key) ? (before.get(local.key) ?? []) : local,
  );
  return { instances, waiting };
}

/** Live settings that depend on something that stays as it is. */
function heldBack(running: AgentConfig, wanted: AgentConfig): (keyof AgentConfig)[] {
  const differ = (part: (config: AgentConfig) => unknown) =>
    !isDeepStrictEqual(part(running), part(wanted));
  const held: (keyof AgentConfig)[] = [];
  // Their names were completed with the new namespace.
  if (differ(({ namespace }) => namespace))
    held.push("routes", "subscribe", "services", "instances");
  if (differ(({ locality }) => locality)) held.push("instances");
  if (differ(({ subscribeAll }) => subscribeAll)) held.push("subscribe");
  // Inbound ports keep the connect timeout that they were opened with.
  if (
    running.instances.some(({ inbound }) => inbound !== undefined) &&
    differ(({ timeouts }) => timeouts.connect)
  )
    held.push("timeouts");
  return held;
}

/** `started` are new, or now at another address or probed differently. `relabelled` stay the same process. */
export function instanceChanges(
  running: readonly InboundInstance[],
  wanted: readonly InboundInstance[],
) {
  const before = new Map(running.map((local) => [local.key, local]));
  const keys = new Set(wanted.map(({ key }) => key));
  const changed = wanted.filter((local) => !isDeepStrictEqual(before.get(local.key), local));
  const isSameProcess = (local: InboundInstance): boolean => {
    const old = before.get(local.key);
    return old !== undefined && isDeepStrictEqual(withoutLabels(old), withoutLabels(local));
  };
  return {
    started: changed.filter((local) => !isSameProcess(local)),
    relabelled: changed.filter(isSameProcess),
    removed: running.filter(({ key }) => !keys.has(key)),
  };
}

function withoutLabels(local: InboundInstance): unknown {
  return withLabelsOf(local, {
    defaults: undefined,
    instance: { weight: 0, priority: 0, metadata: new Map() },
  });
}
