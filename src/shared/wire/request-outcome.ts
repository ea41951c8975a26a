import type * as wire from "../../gen/weir/v1/traffic.ts";
import { REQUEST_OUTCOMES, type RequestOutcome } from "../core/request-outcome.ts";

export function outcomeToWire(outcome: RequestOutcome): wire.RequestOutcome {
  return (REQUEST_OUTCOMES.indexOf(outcome) + 1) as wire.RequestOutcome;
}

/** Maps an unknown outcome from a later release to `no_response`, so that it does not count as a success. */
export function outcomeFromWire(code: wire.RequestOutcome): RequestOutcome {
  return REQUEST_OUTCOMES[code - 1] ?? "no_response";
}
