import { TapRequest, TapResponse } from "../../../../gen/weir/v1/tap.ts";
import { lookFromWire, lookToWire } from "../../../../io/wire/tap.ts";
import type { TapCodec } from "../ports/tap-service.ts";

/** Replicas use the messages of the public call. */
export const tapCodec: TapCodec = {
  encodeQuery: (query) => TapRequest.encode(query).finish(),
  decodeQuery: (bytes) => TapRequest.decode(bytes),
  encodeLook: (look) => TapResponse.encode(lookToWire(look)).finish(),
  decodeLook: (bytes) => lookFromWire(TapResponse.decode(bytes)),
};
