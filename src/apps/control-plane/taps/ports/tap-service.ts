import type { TapLook, TapWish } from "../../../../core/tap/tap.ts";
import type { Principal } from "../../../../ports/authorizer.ts";

/** `weir.v1.TapService`, which documents it. */
export interface TapService {
  look(caller: Principal, wish: TapWish): Promise<TapLook>;
}

/** What replicas send each other. Decoding throws for a damaged message. */
export interface TapCodec {
  encodeWish(wish: TapWish): Uint8Array;
  decodeWish(bytes: Uint8Array): TapWish;
  encodeLook(look: TapLook): Uint8Array;
  decodeLook(bytes: Uint8Array): TapLook;
}
