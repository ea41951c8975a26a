import type { AdminPages } from "../../../api/admin-pages.ts";
import { splitServiceKey } from "../../../shared/core/names.ts";
import type { AdminRequest } from "../../../shared/http/admin-http.ts";
import { serviceFromQuery } from "../../../shared/http/admin-http.ts";
import type { HttpAnswer } from "../../../shared/http/http-answer.ts";
import type { TapService } from "./tap-service.ts";

/** `/tap?service=NAME&id=TAP`, optionally with `&failed` and `&agent=ID`: the requests since the last poll with this id. */
export async function tapPage(
  taps: TapService,
  request: AdminRequest,
): Promise<HttpAnswer<AdminPages["tap?"]>> {
  const { caller, query } = request;
  const { requests, leftOut, agentIds, gaps } = await taps.poll(caller, {
    ...splitServiceKey(serviceFromQuery(request)),
    tapId: query.get("id") ?? "",
    agentId: query.get("agent") ?? "",
    onlyFailed: query.has("failed"),
    counts: false,
  });
  return { status: 200, body: { requests, leftOut, agentIds, gaps } };
}
