/** A thread with one server for each protocol, which all services share. It posts their ports. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { promisify } from "node:util";
import { parentPort } from "node:worker_threads";
import { type handleUnaryCall, Server, ServerCredentials, status } from "@grpc/grpc-js";
import type { InstanceBehaviour } from "./situations.ts";

const STATUSES = { Ok: 200, Fail: 500, Missing: 404, Flaky: 503 };
const CODES = { Fail: status.INTERNAL, Missing: status.NOT_FOUND, Flaky: status.UNAVAILABLE };

const failedOnce = new Set<string>();
const behaviourOf = (asked: InstanceBehaviour, id: string): InstanceBehaviour => {
  if (asked !== "Flaky") return asked;
  if (failedOnce.delete(id)) return "Ok";
  failedOnce.add(id);
  return asked;
};
const http = createServer((request, response) => {
  const [, asked, id = ""] = request.url?.split("/") ?? [];
  const behaviour = behaviourOf(asked as InstanceBehaviour, id);
  if (behaviour !== "Hang") response.writeHead(STATUSES[behaviour]).end("done");
});
await once(http.listen(0, "127.0.0.1"), "listening");
const grpc = new Server();
for (const asked of ["Ok", "Fail", "Missing", "Hang", "Flaky"] as const) {
  const handle: handleUnaryCall<Buffer, Buffer> = ({ request }, respond) => {
    const behaviour = behaviourOf(asked, String(request));
    if (behaviour === "Ok") respond(null, request);
    else if (behaviour !== "Hang") respond({ code: CODES[behaviour] });
  };
  grpc.register(`/shop.Orders/${asked}`, handle, Buffer.from, Buffer.from, "unary");
}
const bind = promisify(grpc.bindAsync.bind(grpc));
const port = await bind("127.0.0.1:0", ServerCredentials.createInsecure());
parentPort?.postMessage({ http1: (http.address() as AddressInfo).port, grpc: port });
