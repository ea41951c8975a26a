import { expect, test } from "vitest";
import { fakeNetwork } from "../../../../test/support/client/fake-network.ts";
import { withInboundAddress } from "../../../proxy/inbound-address.ts";
import type { LocalNetwork } from "../../../shared/network/local-network-types.ts";
import { type AgentConfig, agentConfigFrom } from "../config.ts";

async function withInboundAddresses(config: AgentConfig, network: LocalNetwork, isJoined = false) {
  const context = { controlPlanes: config.controlPlane, network, isJoined };
  return {
    instances: await Promise.all(config.instances.map((one) => withInboundAddress(one, context))),
  };
}

async function instanceOf(flags: object) {
  const joined = { service: "orders", port: "8081", inbound: "auto", ...flags };
  return (await withInboundAddresses(agentConfigFrom({ flags: joined, env: {} }), fakeNetwork))
    .instances[0];
}

test.each([
  [{}, "127.0.0.1", "127.0.0.1:0"],
  [{ controlPlane: "localhost:7400" }, "127.0.0.1", "127.0.0.1:0"],
  [{ controlPlane: "cp:7400" }, "10.0.0.7", "10.0.0.7:0"],
  [{ controlPlane: "127.0.0.1:7400,gone:7400,cp:7400" }, "10.0.0.7", "10.0.0.7:0"],
  [{ controlPlane: "cp6:7400" }, "fd00::7", "[fd00::7]:0"],
  [{ controlPlane: "gone:7400", address: "10.1.0.7" }, "10.1.0.7", "10.1.0.7:0"],
  [{ controlPlane: "cp:7400", address: "127.0.0.1" }, "127.0.0.1", "127.0.0.1:0"],
  [{ address: "203.0.113.7" }, "203.0.113.7", "0.0.0.0:0"],
  [{ address: "web-1" }, "web-1", "0.0.0.0:0"],
])(
  "with the flags %j, the instance is registered at %s and its inbound listener binds %s",
  async (flags, value, inbound) => {
    expect(await instanceOf(flags)).toMatchObject({
      inbound,
      instance: { address: { value } },
      probe: { target: { host: "127.0.0.1", port: 8081 } },
    });
  },
);

test("the setting inbound: auto affects only the instance for which it is set", async () => {
  const fileText = `controlPlane: ["cp:7400"]
instances: [{ service: a, id: a, port: 1, inbound: auto }, { service: b, id: b, port: 2 }]`;
  const config = agentConfigFrom({ flags: {}, env: {}, fileText });
  expect((await withInboundAddresses(config, fakeNetwork)).instances).toMatchObject([
    { inbound: "10.0.0.7:0", instance: { address: { kind: "ip", value: "10.0.0.7" } } },
    { inbound: undefined, addressChoice: "default" },
  ]);
});

test("an error about an inbound address names the cause and the fix", async () => {
  await expect(instanceOf({ controlPlane: "gone:7400" })).rejects.toThrow(
    /gone:7400: ENOTFOUND.*--address/,
  );
  await expect(instanceOf({ inbound: "automatic" })).rejects.toThrow(/auto, none, or HOST:PORT/);
});

test("a joined agent on the same machine as the control plane registers its network address, not loopback", async () => {
  const config = agentConfigFrom({ flags: { service: "orders", port: "8081" }, env: {} });
  const network = { ...fakeNetwork, routeTo: async () => ({ source: "10.0.0.7", isLocal: true }) };
  const [local] = (await withInboundAddresses(config, network, true)).instances;
  expect(local?.instance.address.value).toBe("10.0.0.7");
});
