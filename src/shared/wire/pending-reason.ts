import { PendingReason } from "../../gen/weir/v1/registry.ts";
import { enumShape } from "./shape.ts";

/** Decoding returns `undefined` for an unknown reason from a newer server. */
export const { read: pendingReasonFromWire, write: pendingReasonToWire } = enumShape(
  PendingReason,
  "PENDING_REASON",
  undefined,
);
