import type { HttpAnswer } from "../../../ports/http-answer.ts";
import type { RegistryApi } from "../../../ports/registry-http.ts";
import type { Contact } from "../contact.ts";

/**
 * A replica that is cut off keeps no connection, so that a load balancer or a DNS name can give the next request to another one.
 * @param failed the response to an error
 */
export function closingWhileCutOff(
  api: RegistryApi,
  contact: Pick<Contact, "isCutOff">,
  failed: (error: unknown) => HttpAnswer,
): RegistryApi {
  return (request) => {
    if (!contact.isCutOff) return api(request);
    return Promise.resolve(request)
      .then(api)
      .catch(failed)
      .then((answer) => ({ ...answer, headers: { ...answer.headers, connection: "close" } }));
  };
}
