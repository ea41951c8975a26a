import type { AdminPages } from "../../../api/admin-pages.ts";
import type { WatchHello } from "../../../discovery/watch-service.ts";
import { splitServiceKey } from "../../../shared/core/names.ts";
import { parseSpiffeId } from "../../../shared/core/spiffe-id.ts";
import type { AdminRequest } from "../../../shared/http/admin-http.ts";
import { serviceFromQuery } from "../../../shared/http/admin-http.ts";
import type { HttpAnswer } from "../../../shared/http/http-answer.ts";
import { servicesByAgent } from "../status/agent-services.ts";
import type { TapService } from "./tap-service.ts";

export interface CallerSources {
  readonly statusReports: Parameters<typeof servicesByAgent>[0];
  readonly watches: { hellos(): readonly WatchHello[] };
}

/** `/tap?service=NAME&id=TAP`, optionally with `&failed` and `&agent=ID`: the requests since the last poll with this id. */
export async function tapPage(
  taps: TapService,
  { statusReports, watches }: CallerSources,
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
  // Most polls return no request, and the names are read from every agent.
  const names = requests.length === 0 ? undefined : callerNames(statusReports, watches.hellos());
  const rows = requests.map((one) => ({
    ...one,
    caller: one.direction === "out" ? names?.get(one.agent ?? "") : undefined,
  }));
  return { status: 200, body: { requests: rows, leftOut, agentIds, gaps } };
}

/** Names the service of each agent that has exactly one. A replica knows identities and gateways only of its own agents. */
function callerNames(
  statusReports: CallerSources["statusReports"],
  hellos: readonly WatchHello[],
): Map<string, string> {
  const names = new Map<string, string>();
  for (const [agentId, [only, ...others]] of servicesByAgent(statusReports))
    if (only !== undefined && others.length === 0) names.set(agentId, only);
  for (const { agentId, identity = "", gatewayRoute } of hellos) {
    const name = parseSpiffeId(identity)?.name || gatewayRoute;
    if (name && !names.has(agentId)) names.set(agentId, name);
  }
  return names;
}
