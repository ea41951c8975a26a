/** A single server with all ports open, and 200 or 2,000 services. Its phases add agents, and then traffic. */
import { freeAddress } from "../../../test/support/harness/free-port.ts";
import type { Scene } from "../row.ts";
import { Mesh } from "../setup/mesh.ts";
import { newFile } from "../setup/product.ts";
import { BUSY } from "./busy.ts";
import { COMMAND_ROWS } from "./commands.ts";
import { GRPC_ROWS } from "./grpc.ts";
import { DNS_ROWS, REGISTRY_ROWS } from "./registries.ts";
import { REQUESTS } from "./requests.ts";
import { START_ROWS } from "./starts.ts";
import { XDS_ROWS } from "./xds.ts";

/** The alarms of failing services fire without their usual delay. */
const ALARMS = { rules: { "service-errors": { for: "1s" } } };

export const MESH: Scene<Mesh> = {
  name: "a server",
  async start(stage) {
    const flags = ["--alarms", newFile("alarms.json", JSON.stringify(ALARMS))];
    const ports = new Map<string, string>();
    for (const name of ["dns", "consul", "eureka", "nacos-http"]) {
      const address = await freeAddress();
      ports.set(name, address);
      flags.push(`--${name}`, address);
    }
    const mesh = await Mesh.fill(stage, await stage.product.startServer({ flags }));
    for (const [name, address] of ports) mesh.addPort(name, address);
    return mesh;
  },
  phases: [
    {
      rows: [
        ...GRPC_ROWS,
        ...DNS_ROWS,
        ...REGISTRY_ROWS,
        ...XDS_ROWS,
        ...COMMAND_ROWS,
        ...START_ROWS,
      ],
    },
    REQUESTS,
    BUSY,
  ],
};
