import type { RequestTap } from "../../../proxy/telemetry/request-tap.ts";
import type { ServiceEntry } from "../../../proxy/upstream/service-table.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import { invalidArgument } from "../../../shared/core/violations.ts";
import type { AgentTapPage } from "../../../telemetry/core/tap/tapped-requests.ts";
import { requireKnownService } from "./known-service.ts";

interface Tapped {
  readonly tap: RequestTap;
  readonly services: () => Iterable<ServiceEntry>;
  readonly inboundServices: () => readonly string[];
}

/**
 * Serves `/tap?service=NAMESPACE/NAME&after=SEQUENCE`: the requests completed since the poll that returned SEQUENCE.
 * The first poll returns no requests. `&failed` selects failed requests only.
 * @throws MeshError SERVICE_NOT_FOUND, or INVALID_ARGUMENT if `service` or `after` is malformed
 */
export function tapPage(
  { tap, services, inboundServices }: Tapped,
  query: ReadonlyMap<string, string>,
): AgentTapPage {
  const name = query.get("service") ?? "";
  const service = inboundServices().includes(name)
    ? (name as ServiceKey)
    : requireKnownService(services(), name).key;
  return tap.poll({ service, onlyFailed: query.has("failed") }, sequenceIn(query.get("after")));
}

function sequenceIn(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  if (/^\d{1,15}$/.test(text)) return Number(text);
  const description = "write the `sequence` of the last answer, or leave it out";
  throw invalidArgument([{ field: "after", description }]);
}
