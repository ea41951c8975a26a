import type { WeightServiceClient } from "../../../gen/weir/v1/weight.ts";
import type { ControlPlaneApi } from "../../../ports/control-plane-api.ts";
import { metadataToWire } from "../../wire/parts.ts";
import type { Call } from "./api-call.ts";

/** The command line's client of `weir.v1.WeightService`. */
export function weightSetter(
  client: WeightServiceClient,
  call: Call,
): ControlPlaneApi["setWeight"] {
  return async (change) => {
    const request = { ...change, labels: metadataToWire(change.labels) };
    const result = await call(client.setWeight.bind(client), request);
    return { ...result, revision: Number(result.revision) };
  };
}
