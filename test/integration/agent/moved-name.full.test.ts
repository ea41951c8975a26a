import dns from "node:dns/promises";
import { once } from "node:events";
import { Agent, createServer, request } from "node:http";
import { syncBuiltinESMExports } from "node:module";
import { setTimeout as delay } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { anAgent } from "../../support/mesh/agent.ts";
import { aControlPlaneServer, aMesh } from "../../support/mesh/mesh.ts";
import { EchoClient } from "../../support/proxy/echo-client.ts";
import { EchoServer } from "../../support/proxy/echo-server.ts";

/** Stubs DNS lookups of `box.test`. Change `address` on the result to move the name. */
function aName(address: string): { address: string } {
  const name = { address };
  const real = dns.lookup;
  const lookup = (host: string, options: object) =>
    host === "box.test" ? Promise.resolve([{ ...name, family: 4 }]) : real(host, options);
  Object.assign(dns, { lookup });
  syncBuiltinESMExports();
  onTestFinished(() => {
    Object.assign(dns, { lookup: real });
    syncBuiltinESMExports();
  });
  return name;
}

async function aMachine(name: string, host: string, httpPort: number, grpcPort: number) {
  const http = createServer((incoming, response) => {
    incoming.resume().on("end", () => setTimeout(() => response.end(name), 20));
  });
  await once(http.listen(httpPort, host), "listening");
  const grpc = new EchoServer(name);
  await grpc.start(host, grpcPort);
  onTestFinished(() => {
    http.close().closeAllConnections();
    grpc.kill();
  });
  return grpc;
}

test.skipIf(process.platform !== "linux")(
  "continuous requests follow a host name to its new address without failures",
  async () => {
    const name = aName("127.0.0.2");
    const [httpPort, grpcPort] = [await freePort(), await freePort()];
    const old = await aMachine("old", "127.0.0.2", httpPort, grpcPort);
    await aMachine("new", "127.0.0.3", httpPort, grpcPort);
    const { address } = await aControlPlaneServer();
    const mesh = await aMesh(address, { retries: { attempts: 0 } });
    const ports = [
      { name: "http", port: httpPort },
      { name: "grpc", port: grpcPort, protocol: "grpc" as const },
    ];
    await mesh.register({ service: "app", address: "box.test", ports });
    const { listenAddress } = await anAgent(address, "retries: { attempts: 0 }");
    const agent = new Agent({ keepAlive: true });
    onTestFinished(() => agent.destroy());
    const viaAgent = new EchoClient(listenAddress, { "grpc.default_authority": "app.weir" });
    const viaLibrary = new EchoClient("weir:app");
    const ways = [
      async () => {
        const options = { agent, method: "POST", headers: { host: "app.weir" } };
        const [response] = await once(
          request(`http://${listenAddress}/`, options).end("x"),
          "response",
        );
        return (await response.toArray()).join("");
      },
      async () => (await mesh.fetch("http://app.weir/", { method: "POST", body: "x" })).text(),
      () => viaAgent.say(),
      () => viaLibrary.say(),
    ];
    for (const send of ways) expect(await send()).toBe("old");
    const streams = [viaAgent, viaLibrary].map((client) => client.serverStream("hold").toArray());
    await waitUntil(() => expect(old.heldCount).toBe(2));

    name.address = "127.0.0.3";
    const follow = async (send: () => Promise<string>) => {
      for (let answer = await send(); answer !== "new"; answer = await send()) {
        expect(answer).toBe("old");
        await delay(5);
      }
    };
    await Promise.all([...ways, ...ways].map(follow));
    old.release();
    expect(await Promise.all(streams)).toEqual([
      ["old 1", "old 2"],
      ["old 1", "old 2"],
    ]);
  },
  90_000,
);
