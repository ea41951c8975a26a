import { Agent, type OutgoingHttpHeaders, request } from "node:http";
import { buffer } from "node:stream/consumers";
import { splitHostPort } from "../../../src/shared/core/host-port.ts";

const POOL = new Agent({ keepAlive: true, timeout: 120_000 });

interface HttpOptions {
  readonly method?: string;
  readonly headers?: OutgoingHttpHeaders;
  readonly body?: string;
  /** The status that the response must have. Default: 200. */
  readonly status?: number;
}

/** Sends a request on a connection that stays open. @returns the response's body */
export function http(address: string, path: string, options: HttpOptions = {}): Promise<string> {
  const { method = "GET", body, status = 200 } = options;
  const headers = { accept: "application/json, text/plain", ...options.headers };
  return new Promise((resolve, reject) => {
    const sent = request({ ...splitHostPort(address), method, path, headers, agent: POOL });
    sent.on("error", reject).on("timeout", () => sent.destroy(new Error(`${path} timed out`)));
    sent.end(body).on("response", (response) => {
      buffer(response).then((bytes) => {
        const text = bytes.toString("latin1");
        if (response.statusCode === status) resolve(text);
        else reject(new Error(`${path} got ${response.statusCode}: ${text.slice(0, 300)}`));
      }, reject);
    });
  });
}

/** Calls a service through a proxy. */
export function call(
  proxy: string,
  service: string,
  path = "/",
  headers: OutgoingHttpHeaders = {},
): Promise<string> {
  return http(proxy, path, { headers: { host: `${service}.weir`, ...headers } });
}
