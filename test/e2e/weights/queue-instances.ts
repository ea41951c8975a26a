import { createServer } from "node:http";
import { Mesh, reportLoad } from "../../../src/apps/library/main.ts";
import { serveLocally } from "../../support/harness/local-server.ts";

const [servers = "", service = "", slots, ...times] = process.argv.slice(2);
const mesh = await Mesh.connect({ controlPlane: servers.split(",") });

for (const [index, ms] of times.entries()) {
  const waiting: (() => void)[] = [];
  let busy = 0;
  const server = createServer((_request, response) => {
    const work = (): void => {
      busy += 1;
      // The processing time is between 0.5 and 1.5 times the mean.
      setTimeout(finish, Number(ms) * (0.5 + Math.random()));
    };
    const finish = (): void => {
      response.end();
      busy -= 1;
      waiting.shift()?.();
    };
    if (busy < Number(slots)) work();
    else waiting.push(work);
  });
  server.keepAliveTimeout = 0;
  reportLoad(server);
  const { port } = await serveLocally(server);
  await mesh.register({ service, id: `${service}-${index + 1}`, address: "127.0.0.1", port });
}
process.send?.("registered");
process.on("disconnect", () => process.exit());
