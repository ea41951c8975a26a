import { createServer } from "node:http";
import { expect, test } from "vitest";
import { serveLocally } from "../../support/harness/local-server.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { anAgent } from "../../support/mesh/agent.ts";
import { aMesh } from "../../support/mesh/mesh.ts";
import { aRoutedMesh, sendRoutedHttp1 } from "../../support/mesh/routed-mesh.ts";

test.each(["an agent", "the library"])(
  "%s moves to a fallback when the database dies, although the health page works, and returns afterwards",
  async (caller) => {
    const mesh = await aRoutedMesh();
    let isDatabaseUp = true;
    for (const version of ["v1", "v2"]) {
      const server = createServer(({ url }, response) => {
        const fails = version === "v1" && !isDatabaseUp && url !== "/health";
        response.writeHead(fails ? 500 : 200).end(version);
      });
      await mesh.register(version, (await serveLocally(server)).port, { version });
    }
    await mesh.route({
      backends: [{ subset: { version: "v1" } }, { subset: { version: "v2" }, fallback: true }],
    });
    const agent = caller === "an agent" ? await anAgent(mesh.address) : undefined;
    const library = agent ? undefined : await aMesh(mesh.address);
    const ask = async (method: string, path: string): Promise<string> => {
      if (agent) {
        const { status, body } = await sendRoutedHttp1(agent.listenAddress, path, { method });
        return `${status} ${body}`;
      }
      const response = await library?.fetch(`http://orders.weir${path}`, { method });
      return `${response?.status} ${await response?.text()}`;
    };
    const visit = async (): Promise<string[]> => [
      await ask("GET", "/health"),
      await ask("GET", "/orders/1"),
      await ask("POST", "/orders"),
    ];
    expect(await visit()).toEqual(Array(3).fill("200 v1"));
    isDatabaseUp = false;
    expect(await visit()).toEqual(["200 v1", "500 v1", "500 v1"]);
    await waitUntil(async () => expect(await visit()).toEqual(Array(3).fill("200 v2")));
    isDatabaseUp = true;
    await waitUntil(async () => expect(await visit()).toEqual(Array(3).fill("200 v1")));
  },
);
