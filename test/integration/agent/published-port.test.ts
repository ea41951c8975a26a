import { expect, test } from "vitest";
import { agentConfigFrom } from "../../../src/apps/agent/config.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { aMeshWithIdentities } from "../../support/mesh/joined-mesh.ts";
import { aServer } from "../../support/mesh/mesh.ts";
import { sendRequestTo } from "../../support/proxy/http-client.ts";

test("an instance registers its published port, and listens on its inbound port", async () => {
  const [mesh, inner, outer] = [await aMeshWithIdentities(), await freePort(), await freePort()];
  const { port } = await aServer((_, response) => response.end("ok"));
  const agent = await mesh.beside(
    undefined,
    port,
    `inbound: "127.0.0.1:${inner}", address: "127.0.0.1:${outer}"`,
  );
  expect(await agent.sees()).toEqual([outer]);
  expect((await sendRequestTo({ port: inner })).body).toBe("ok");
});

const instanceOf = (address: string, inbound?: string) =>
  agentConfigFrom({ flags: { service: "web", port: "80", address, inbound }, env: {} })
    .instances[0];

test.each([
  ["[fd00::7]:81", "fd00::7", 81],
  ["fd00::7:81", "fd00::7:81", undefined],
  ["host:81", "host", 81],
])("the address %s means the host %s and the published port %s", (address, host, port) => {
  const local = instanceOf(address, "0.0.0.0:18080");
  expect([local?.instance.address.value, local?.publishedPort]).toEqual([host, port]);
});

test.each(["auto", "none", "0.0.0.0:0"])(
  "a published port is rejected with the inbound setting %s",
  (inbound) => {
    expect(() => instanceOf("host:81", inbound)).toThrow("needs a fixed inbound port");
  },
);
