import type { TapBatch, TapQuery } from "../../../../core/tap/tap.ts";
import type { Principal } from "../../../../ports/authorizer.ts";

/** `weir.v1.TapService`, which documents it. */
export interface TapService {
  poll(caller: Principal, query: TapQuery): Promise<TapBatch>;
}

/** What replicas send each other. Decoding throws for a damaged message. */
export interface TapCodec {
  encodeQuery(query: TapQuery): Uint8Array;
  decodeQuery(bytes: Uint8Array): TapQuery;
  encodeBatch(batch: TapBatch): Uint8Array;
  decodeBatch(bytes: Uint8Array): TapBatch;
}
