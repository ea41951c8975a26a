/** Sends POST requests to a URL at a fixed rate, each on a new connection, and prints a line when one starts and when it ends. */

import { request } from "node:http";
import { text } from "node:stream/consumers";
import { LoadLoop } from "../../support/load/load-loop.ts";
import type { Exchange } from "./load.ts";

const INTERVAL_MS = 200;
/** Longer than Weir holds a request. */
const TIMEOUT_MS = 20_000;

function send(url: string): Promise<Pick<Exchange, "status" | "body">> {
  return new Promise((resolve, reject) => {
    request(
      url,
      { method: "POST", agent: false, signal: AbortSignal.timeout(TIMEOUT_MS) },
      (response) => {
        text(response).then((body) => resolve({ status: response.statusCode ?? 0, body }), reject);
      },
    )
      .on("error", reject)
      .end();
  });
}

new LoadLoop({ everyMs: INTERVAL_MS }, async () => {
  const startMs = Date.now();
  process.stdout.write(`${JSON.stringify({ startMs })}\n`);
  const outcome = await send(process.argv[2] ?? "").catch((error: Error) => ({
    status: 0,
    body: error.message,
  }));
  process.stdout.write(`${JSON.stringify({ startMs, endMs: Date.now(), ...outcome })}\n`);
});
