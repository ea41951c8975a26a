/** Whether other machines can reach an application's own ports, and so skip its inbound listener. */
import type { Metadata } from "./instance.ts";

/**
 * What the user wants for those ports.
 * - `blocked`: Weir closes them while the service refuses some caller.
 * - `open`: Weir changes no firewall.
 * - `firewalled`: the user states that another firewall closes them.
 */
export const DIRECT_ACCESS_MODES = ["blocked", "open", "firewalled"] as const;

export type DirectAccessMode = (typeof DIRECT_ACCESS_MODES)[number];

/** The label in which an agent states what it has found: a state, and for `open` possibly an address after a space. */
export const DIRECT_ACCESS_LABEL = "weir-direct";

export interface DirectAccess {
  /** `pending`: the application does not listen yet, or the agent will close the ports when that becomes necessary. */
  readonly state: "closed" | "open" | "firewalled" | "pending";
  /** The `host:port` of one open port, if it is known. */
  readonly address?: string | undefined;
}

export function formatDirectAccess({ state, address }: DirectAccess): string {
  return address === undefined ? state : `${state} ${address}`;
}

/** @returns `undefined` if the instance makes no statement. A state of a later release counts as open. */
export function directAccessOf({
  metadata,
}: {
  readonly metadata: Metadata;
}): DirectAccess | undefined {
  const [state, address] = metadata.get(DIRECT_ACCESS_LABEL)?.split(" ") ?? [];
  if (state === undefined) return undefined;
  return state === "closed" || state === "firewalled" || state === "pending"
    ? { state }
    : { state: "open", address };
}
