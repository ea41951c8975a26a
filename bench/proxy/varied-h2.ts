/** One round of varied HTTP/2 requests on one proxy. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { ownGoProgram } from "../go-program.ts";
import { CONNECTIONS, STREAMS } from "./h2load.ts";
import type { Round } from "./rounds.ts";
import { HOST, proxyCpuMs, type RunningProxy } from "./subject.ts";
import { variedRequests } from "./varied-requests.ts";

const REQUESTS = variedRequests().map(({ path, headers }) => [
  [":method", "GET"],
  [":scheme", "http"],
  [":authority", HOST],
  [":path", path],
  ...headers.map(([name, value]) => [name.toLowerCase(), value]),
]);

/** @throws Error after a failed request, or without Go. */
export async function variedHttp2Round(
  proxy: RunningProxy,
  { connections = CONNECTIONS, seconds = 1 } = {},
): Promise<Round> {
  const program = await ownGoProgram("proxy/h2-client");
  const { address } = proxy;
  const before = proxyCpuMs(proxy);
  // With one thread, the client leaves a core to the proxy.
  const client = promisify(execFile)(program, { env: { GOMAXPROCS: "1" } });
  client.child.stdin?.end(
    JSON.stringify({ address, connections, streams: STREAMS, seconds, requests: REQUESTS }),
  );
  const { count, p50Ms, p99Ms } = JSON.parse((await client).stdout);
  const cpuUs = ((proxyCpuMs(proxy) - before) / count) * 1_000;
  return { requestsPerSecond: count / seconds, p50Ms, p99Ms, cpuUs };
}
