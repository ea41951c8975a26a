import { TapRequest, TapResponse } from "../../../../gen/weir/v1/tap.ts";
import { tapBatchFromWire, tapBatchToWire } from "../../../../telemetry/wire/tap.ts";
import type { TapCodec } from "../tap-service.ts";

/** Replicas exchange the same protobuf messages as the public Tap RPC. */
export const tapCodec: TapCodec = {
  encodeQuery: (query) => TapRequest.encode(query).finish(),
  decodeQuery: (bytes) => TapRequest.decode(bytes),
  encodeBatch: (batch) => TapResponse.encode(tapBatchToWire(batch)).finish(),
  decodeBatch: (bytes) => tapBatchFromWire(TapResponse.decode(bytes)),
};
