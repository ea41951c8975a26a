import type { ServiceTraffic } from "../core/traffic-report.ts";

export interface TrafficCodec {
  /** Splits the totals into as many messages as their size requires. */
  encode(sums: readonly ServiceTraffic[], sentAtMs?: number): Iterable<Uint8Array>;
  /** Keeps no reference to `bytes`. @returns no sums for a corrupt message. */
  decode(bytes: Uint8Array): {
    readonly sums: readonly ServiceTraffic[];
    readonly sentAtMs?: number | undefined;
  };
}
