import { expect, test } from "vitest";
import { aServer } from "../../test/support/mesh/mesh.ts";
import { anInstance } from "../../test/support/registry/builders.ts";
import { systemNetwork } from "../shared/network/local-network.ts";
import { findExposedPorts } from "./open-ports.ts";

const at = (port: number, programHost = "127.0.0.1") => {
  const instance = anInstance({ id: "o", ports: [{ name: "http", port, protocol: "http1" }] });
  return { key: "default/orders/o", instance, defaults: undefined, probe: undefined, programHost };
};

test.each([
  [["127.0.0.1", "::1"], "127.0.0.1", []],
  [["0.0.0.0", "::"], "127.0.0.1", ["o at 0.0.0.0:80", "o at [::]:80"]],
  [[], "app", ["o at app:80"]],
])(
  "findExposedPorts lists the externally reachable ports of an application (bound to: %j, host: %s)",
  async (addresses, host, open) => {
    const network = { ...systemNetwork, listeningAt: async () => addresses };
    expect(await findExposedPorts(at(80, host), network)).toEqual(open);
  },
);

test.runIf(process.platform === "linux")(
  "the system network reports the address on which a server listens",
  async () => {
    const { port } = await aServer(() => {});
    expect(await systemNetwork.listeningAt?.(port)).toContain("127.0.0.1");
  },
);
