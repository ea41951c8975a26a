import type { ControlPlaneApi } from "../../../api/control-plane-api.ts";
import { formatDuration } from "../../../shared/core/duration-text.ts";

/** A caller that has been silent for longer was probably moved to mutual TLS. */
const DEFAULT_WITHIN_MS = 600_000;

/** A caller or a group of instances that works in permissive mode, but would fail in strict mode. */
export interface StrictModeBlocker {
  /**
   * `caller`: a caller sends plaintext to an inbound port. `instances`: instances lack mutual TLS, so callers would not
   * use them.
   */
  readonly kind: "caller" | "instances";
  /** `namespace/service` */
  readonly service: string;
  /** A human-readable description, with the remedy. */
  readonly text: string;
}

/** Lists the service traffic that strict mode would break. Skips services whose Access resource sets a mode. */
export async function findStrictModeBlockers(
  api: ControlPlaneApi,
  withinMs = DEFAULT_WITHIN_MS,
): Promise<StrictModeBlocker[]> {
  const { services } = await api.admin.listCallers({ namespace: "", service: "" });
  return services.flatMap((one): StrictModeBlocker[] => {
    if (one.mode !== "") return [];
    const service = `${one.namespace}/${one.service}`;
    const remedy = `or set mode: permissive in Access ${service}`;
    const callers = one.callers.flatMap(({ id, address, allowed, sinceAllowedMs = Infinity }) => {
      if (id !== "" || sinceAllowedMs > withinMs) return [];
      const text = `${address || "further addresses"} called ${service} without an identity (${allowed} requests, last ${formatDuration(sinceAllowedMs)} ago): join its agent, ${remedy}`;
      return { kind: "caller", service, text } as const;
    });
    if (one.plaintextCount === 0) return callers;
    const text = `${service} has instances without mutual TLS (${one.plaintextCount}: ${one.plaintextInstances.join(", ")}): register them by an agent that has joined, ${remedy}`;
    return [...callers, { kind: "instances", service, text }];
  });
}
