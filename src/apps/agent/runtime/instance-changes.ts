import { isDeepStrictEqual } from "node:util";
import { withLabelsOf } from "../../../client/local-instance.ts";
import type { InboundInstance } from "../../../proxy/inbound-address.ts";
import { speaksMeshTls } from "../../../shared/core/mesh-tls.ts";

/** Instances that appear in no list are unchanged. */
export interface InstanceChanges {
  /** Instances that need a new registration, because they are new or their address changed. */
  readonly started: readonly InboundInstance[];
  /** Instances that keep their registration, but whose labels or health check changed, or that have gained ports. */
  readonly updated: readonly InboundInstance[];
  readonly removed: readonly InboundInstance[];
}

const NO_LABELS = {
  defaults: undefined,
  instance: { weight: 0, priority: 0, metadata: new Map() },
};

/** Compares instances as configured, so that an address that was chosen automatically does not count as a change. */
export function diffInstances(
  running: readonly InboundInstance[],
  wanted: readonly InboundInstance[],
): InstanceChanges {
  const before = new Map(running.map((local) => [local.key, local]));
  const keys = new Set(wanted.map(({ key }) => key));
  const changed = wanted.filter((local) => !isDeepStrictEqual(before.get(local.key), local));
  const isSameProcess = (local: InboundInstance): boolean => {
    const old = before.get(local.key);
    if (old === undefined) return false;
    const kept = local.gainsPorts ? old.instance.ports.length : undefined;
    return isDeepStrictEqual(processOf(old), processOf(local, kept));
  };
  return {
    started: changed.filter((local) => !isSameProcess(local)),
    updated: changed.filter(isSameProcess),
    removed: running.filter(({ key }) => !keys.has(key)),
  };
}

/**
 * Returns the fields whose change needs a new registration. The mTLS label is one, because it affects the listener.
 * @param portCount how many ports count. Default: all.
 */
function processOf(local: InboundInstance, portCount?: number): unknown {
  return {
    ...withLabelsOf(local, { ...NO_LABELS, ports: local.instance.ports.slice(0, portCount) }),
    probe: local.probe !== undefined,
    speaksMeshTls: speaksMeshTls(local.instance),
  };
}
