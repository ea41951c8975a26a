import { buildHeaderChanges } from "../../routing/core/message-changes.ts";
import type { FilterFactory } from "./filter.ts";

const HEADER = "x-request-id";
const REMOVED: ReadonlySet<string> = new Set([HEADER]);

/** Matches the request ids of common load balancers, but no characters that would need escaping in a log. */
const PLAIN_ID = /^[\w.:/+=@-]{1,128}$/;

/** Adds an id to request and response. Only a trusted proxy's id is kept, to prevent spoofing. */
export const open: FilterFactory<"requestId"> =
  (_, { newId }) =>
  (filterContext) => {
    const { exchange, trustedProxies } = filterContext;
    if (exchange.requestId !== undefined) return undefined;
    const given = exchange.header(HEADER);
    const isKept = PLAIN_ID.test(given) && trustedProxies.trusts(exchange.clientAddress);
    exchange.requestId = isKept ? given : newId();
    const changes = buildHeaderChanges(REMOVED, [[HEADER, exchange.requestId]]);
    filterContext.change({ host: undefined, request: changes, response: changes });
    return undefined;
  };
