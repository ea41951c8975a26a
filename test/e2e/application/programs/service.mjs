// Runs the `orders` (gRPC) or `catalog` (HTTP) service. Responses name the instance and the caller's address.
import { createServer } from "node:http";
import { hostname } from "node:os";

if (process.argv[2] === "catalog") {
  createServer((request, response) => {
    const answer = `${hostname()} ${request.socket.remoteAddress}`;
    response.setHeader("answer", answer).end(answer);
  }).listen(8080, "0.0.0.0");
} else {
  const { Server, ServerCredentials, status } = await import("@grpc/grpc-js");
  const server = new Server();
  const answer = (call) => `${hostname()} ${call.getPeer().replace(/:\d+$/, "")}`;
  const serve = (method, handle) =>
    server.register(`/shop.Orders/${method}`, handle, Buffer.from, Buffer.from, "unary");
  serve("Get", (call, respond) => respond(null, answer(call)));
  serve("Cancel", (call, respond) => respond({ code: status.INTERNAL, details: answer(call) }));
  server.bindAsync("0.0.0.0:8080", ServerCredentials.createInsecure(), (error) => {
    if (error) throw error;
  });
}
