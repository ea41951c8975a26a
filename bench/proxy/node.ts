/** Node proxies for comparison, one process each. */
import { freePort } from "../../test/support/harness/free-port.ts";
import { pathOf, startProgram } from "../processes.ts";
import { type Launch, nodeCommand, type ProxySubject } from "./subject.ts";

export const httpProxy3 = nodeProxy("http_proxy_3", "proxy/http-proxy-3.ts");
export const fastifyHttpProxy = nodeProxy("fastify_http_proxy", "proxy/fastify.ts");

/** A relay that only copies bytes, which shows the limit of any proxy in Node. */
export function floorRelay(launch: Launch = {}, flags: readonly string[] = []): ProxySubject {
  return nodeProxy("floor", "proxy/floor.ts", launch, flags);
}

/** @param program receives the arguments `LISTEN BACKEND...`, each as `HOST:PORT`. */
function nodeProxy(
  name: string,
  program: string,
  launch: Launch = {},
  flags: readonly string[] = [],
): ProxySubject {
  return {
    name,
    async start(backends) {
      const address = `127.0.0.1:${await freePort()}`;
      const command = [...nodeCommand(launch), pathOf(program), ...flags, address, ...backends];
      return startProgram(name, command, address);
    },
  };
}
