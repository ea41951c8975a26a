import type { ServiceKey } from "../core/model/names.ts";
import type { ExchangeHandler } from "./exchange.ts";

/** A port by which callers reach one port of a local program. */
export interface InboundListenerSpec {
  /** `10.0.0.7:18081`; port 0 lets the system choose. */
  readonly listen: string;
  /** Any free port will do if that one is in use. */
  readonly mayMove?: boolean;
  readonly service: ServiceKey;
  /** Whether it relays connections, and not requests. */
  readonly isTcp: boolean;
  readonly handler: ExchangeHandler;
  /** Whether callers without an identity are refused now. */
  isStrict(): boolean;
}

export interface OpenListeners {
  /** As bound, in the order of the listeners. */
  readonly addresses: readonly string[];
  stop(graceMs: number): Promise<void>;
}
