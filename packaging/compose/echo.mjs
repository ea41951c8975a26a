/** The service `echo` of docker-compose.yml: answers with its own name and the request. */
import { createServer } from "node:http";
import { hostname } from "node:os";

const server = createServer((request, response) => {
  const { method, url, headers } = request;
  response.setHeader("content-type", "application/json");
  response.end(`${JSON.stringify({ copy: hostname(), method, url, headers })}\n`);
});
server.listen(8080, process.env.ECHO_HOST);

process.on("SIGTERM", () => {
  server.close();
  server.closeIdleConnections();
});
