import type { PeerContact } from "../../../registry/contact.ts";
import type { HttpAnswer } from "../../../shared/http/http-answer.ts";
import { errorToHttpAnswer } from "../../../shared/http/http-caller.ts";
import type { RegistryHttpHandler } from "./http/registry-http.ts";

/**
 * Wraps `api` to close connections while the replica is cut off from its peers, so that a load balancer or DNS can
 * route the next request to another replica.
 */
export function closeConnectionsWhileCutOff(
  api: RegistryHttpHandler,
  contact: Pick<PeerContact, "isCutOff">,
): RegistryHttpHandler {
  const closing = (answer: HttpAnswer): HttpAnswer =>
    contact.isCutOff ? { ...answer, headers: { ...answer.headers, connection: "close" } } : answer;
  const failing = (error: unknown): HttpAnswer => {
    if (contact.isCutOff) return closing(errorToHttpAnswer(error));
    throw error;
  };
  return (request) => {
    try {
      const answer = api(request);
      // The cut-off state is checked on completion, because it may change during a blocking query.
      return answer instanceof Promise ? answer.then(closing, failing) : closing(answer);
    } catch (error) {
      return failing(error);
    }
  };
}
