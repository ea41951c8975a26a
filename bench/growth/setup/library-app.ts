/** `node library-app.ts LIBRARY CONTROL_PLANE LISTEN`: an application that passes each request on with `mesh.fetch`. */
import { createServer } from "node:http";
import type * as Library from "../../../src/apps/library/main.ts";

const [library = "", controlPlane = "", listen = ""] = process.argv.slice(2);
const { Mesh } = (await import(library)) as typeof Library;
const mesh = await Mesh.connect({
  controlPlane: [controlPlane],
  subscribe: "*",
  timeoutMs: 60_000,
});
const [host, port] = listen.split(":");

createServer({ keepAliveTimeout: 0 }, async ({ headers, url }, response) => {
  try {
    const answer = await mesh.fetch(`http://${headers.host}${url}`);
    response.writeHead(answer.status).end(await answer.text());
  } catch (error) {
    response.writeHead(502).end(String(error));
  }
}).listen(Number(port), host);
