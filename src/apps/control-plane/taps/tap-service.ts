import type { Principal } from "../../../shared/listener/authorizer.ts";
import type { TapBatch, TapQuery } from "../../../telemetry/core/tap/tap.ts";

/** See `weir.v1.TapService` in the proto file for documentation. */
export interface TapService {
  poll(caller: Principal, query: TapQuery): Promise<TapBatch>;
}

/** Decoding throws for a malformed message. */
export interface TapCodec {
  encodeQuery(query: TapQuery): Uint8Array;
  decodeQuery(bytes: Uint8Array): TapQuery;
  encodeBatch(batch: TapBatch): Uint8Array;
  decodeBatch(bytes: Uint8Array): TapBatch;
}
