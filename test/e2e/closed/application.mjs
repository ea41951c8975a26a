// The restricted service. It knows nothing of the mesh, and records the `way` of every request that arrives.
// With `only=local` or `only=forged`, a request counts only if it looks local or claims to be an operator's.
import { createServer } from "node:http";

const arrived = new Set();

function record({ url, socket, headers }) {
  const query = new URLSearchParams(url.split("?")[1]);
  const conditions = {
    local: /^(::ffff:)?127\.|^::1$/.test(socket.remoteAddress),
    forged: /operator/.test(headers["x-weir-caller"] ?? ""),
  };
  if (query.has("way") && (conditions[query.get("only")] ?? true)) arrived.add(query.get("way"));
}

createServer((request, response) => {
  record(request);
  response.end(request.url === "/arrived" ? JSON.stringify([...arrived]) : "orders");
})
  .on("upgrade", (request, socket) => {
    record(request);
    socket.on("error", () => undefined).end("HTTP/1.1 426 Upgrade Required\r\n\r\n");
  })
  .listen(8080, process.argv[2] ?? "::");

process.once("SIGTERM", () => process.exit());
