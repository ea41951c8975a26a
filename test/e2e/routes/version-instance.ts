/**
 * An instance that responds with its name, and reports its port over IPC. Arguments: `NAME [FAILED_SHARE] [DELAY_MS]
 * [FAULT] [PATH]`.
 */
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";

const [name = "", failedShare = "0", delayMs = "0", fault = "500", faultyPath = ""] =
  process.argv.slice(2);

const server = createServer((request, response) => {
  const { url = "", headers } = request;
  const isFaulty = url.startsWith(faultyPath) && Math.random() < Number(failedShare);
  const status = isFaulty ? Number(fault) : 200;
  const answer = () =>
    response.writeHead(status, { "x-seen": JSON.stringify({ url, headers }) }).end(name);
  request.resume();
  if (isFaulty && fault === "hang") return;
  if (delayMs === "0" || isFaulty) answer();
  else setTimeout(answer, Number(delayMs) * (0.5 + Math.random()));
});
server.keepAliveTimeout = 600_000;
server.listen(0, "127.0.0.1", () => process.send?.((server.address() as AddressInfo).port));
