import { choice } from "../../api/shape.ts";
import { PendingReason } from "../../gen/weir/v1/registry.ts";

/** Decoding returns `undefined` for an unknown reason from a newer server. */
export const { read: pendingReasonFromWire, write: pendingReasonToWire } = choice(
  PendingReason,
  "PENDING_REASON",
  undefined,
);
