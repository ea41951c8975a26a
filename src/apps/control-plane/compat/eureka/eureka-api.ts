import type { RegistryService } from "../../../../api/registry-service.ts";
import type { RegistryHttpHandler } from "../http/registry-http.ts";
import { handleEurekaChange } from "./changes.ts";
import { createEurekaReadHandler } from "./reads.ts";

/**
 * Netflix' Eureka REST API at `http://HOST:PORT/eureka/`, so that Eureka clients work unchanged. Source:
 * github.com/Netflix/eureka/wiki/Eureka-REST-operations.
 */
export function eurekaApi(registry: RegistryService): RegistryHttpHandler {
  const read = createEurekaReadHandler(registry);
  return (request) => {
    const { method, path } = request;
    registry.checkCaller(request.caller);
    const names = path.slice(prefixLength(path));
    const isRead = method === "GET" || method === "HEAD";
    const answer = isRead ? read(request, names) : handleEurekaChange(registry, request, names);
    return answer ?? NO_SUCH_CALL;
  };
}

const NO_SUCH_CALL = {
  status: 404,
  body: "this port speaks to Eureka's clients: give them http://HOST:PORT/eureka/ as the server's URL; the dashboard is on the admin port\n",
};

/** Returns the number of prefix segments: clients use `eureka/`, `eureka/v2/` or `v2/`. */
function prefixLength([first, second]: readonly string[]): number {
  const start = first === "eureka" ? 1 : 0;
  return [first, second][start] === "v2" ? start + 1 : start;
}
