import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { freePort } from "../../support/harness/free-port.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { aServer, registerEndpoint } from "../../support/mesh/mesh.ts";
import { aReplicaProcess, WeirProcess } from "../../support/programs/weir-process.ts";
import { startNatsServer } from "../../support/replication/nats-bus.ts";
import { findNatsServer } from "../../support/replication/nats-server.ts";

test.skipIf(findNatsServer() === undefined)(
  "an agent keeps receiving endpoint changes after its replica is killed",
  async () => {
    const { url } = await startNatsServer();
    const replicas = await Promise.all([
      aReplicaProcess("one", url),
      aReplicaProcess("two", url),
      aReplicaProcess("three", url),
    ]);
    const [one, two, three] = replicas;
    for (const { page } of replicas)
      for (const { address } of replicas)
        await waitUntil(async () => expect(await page("/members")).toContain(address));
    const register = async (id: string, replica: { readonly address: string }) =>
      registerEndpoint(
        replica.address,
        id,
        (await aServer((_, response) => response.end(id))).port,
      );
    await register("a", two);
    await register("b", three);

    // The agent is given one replica, and learns the others from it.
    const listen = `127.0.0.1:${await freePort()}`;
    const flags = ["--control-plane", one.address, "--listen", listen, "--admin", "127.0.0.1:0"];
    const cwd = scratchFolder();
    writeFileSync(join(cwd, "weir.yaml"), "routes: [{ pathPrefix: /, service: orders }]\n");
    await new WeirProcess(["agent", ...flags, "--config", "weir.yaml"], { cwd }).line(
      /requests to services/,
    );
    const responders = async () => {
      const ask = async () => (await fetch(`http://${listen}/`)).text();
      return [...new Set(await Promise.all(Array.from({ length: 12 }, ask)))].sort();
    };
    await waitUntil(async () => expect(await responders()).toEqual(["a", "b"]));

    await one.process.end("SIGKILL");
    expect(["a", "b"]).toEqual(expect.arrayContaining(await responders()));
    await register("c", two);
    await waitUntil(async () => expect(await responders()).toEqual(["a", "b", "c"]));
  },
);
