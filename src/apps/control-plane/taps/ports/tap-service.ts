import type { TapLook, TapQuery } from "../../../../core/tap/tap.ts";
import type { Principal } from "../../../../ports/authorizer.ts";

/** `weir.v1.TapService`, which documents it. */
export interface TapService {
  look(caller: Principal, query: TapQuery): Promise<TapLook>;
}

/** What replicas send each other. Decoding throws for a damaged message. */
export interface TapCodec {
  encodeQuery(query: TapQuery): Uint8Array;
  decodeQuery(bytes: Uint8Array): TapQuery;
  encodeLook(look: TapLook): Uint8Array;
  decodeLook(bytes: Uint8Array): TapLook;
}
