import type * as wire from "../gen/weir/v1/admin.ts";
import {
  count,
  list,
  message,
  millis,
  optionalMillis,
  type ValueOf,
} from "../shared/wire/shape.ts";

export const SERVICE_CALLERS_CODEC = message<wire.ServiceCallers>()({
  callers: list(
    message<wire.SeenCaller>()({
      allowed: count,
      refused: count,
      audited: count,
      sinceSeen: millis,
      sinceAllowed: optionalMillis,
    }),
  ),
  bypasses: list(message<wire.Bypass>()({})),
});

/** The callers of a service, and the service's instances that are reachable without mutual TLS. */
export type ServiceCallers = ValueOf<typeof SERVICE_CALLERS_CODEC>;

export type Bypass = Readonly<wire.Bypass>;
