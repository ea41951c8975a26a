import { choice } from "../../api/shape.ts";
import { PendingReason } from "../../gen/weir/v1/registry.ts";

/** Reading gives `undefined` for a reason that only a newer server knows. */
export const { read: pendingReasonFromWire, write: pendingReasonToWire } = choice(
  PendingReason,
  "PENDING_REASON",
  undefined,
);
