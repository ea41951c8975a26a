import { networkInterfaces } from "node:os";
import { MeshError } from "../../shared/core/mesh-error.ts";
import { readOrEmpty } from "../../shared/files/text-file.ts";

/**
 * Returns the machine's only external IPv4 address, or else the address of the interface with the default route.
 * @throws MeshError INVALID_ARGUMENT when there is no such address
 */
export function defaultAdvertiseHost(
  interfaces = networkInterfaces(),
  routes = readOrEmpty("/proc/net/route"),
): string {
  const all = Object.entries(interfaces).flatMap(([name, entries = []]) =>
    entries
      .filter(({ internal, family }) => !internal && family === "IPv4")
      .map(({ address }) => ({ name, address })),
  );
  // Find the interfaces with a default route. A line starts with the interface and the destination; see proc_net(5).
  const outward = routes.split("\n").flatMap((line) => /^(\S+)\t0{8}\t/.exec(line)?.[1] ?? []);
  const [only, second] = all.length === 1 ? all : all.filter(({ name }) => outward.includes(name));
  if (only !== undefined && second === undefined) return only.address;
  const found = all.map(({ address }) => address).join(", ") || "no IPv4 address";
  const message = `this machine has ${found}; name the address that the other replicas reach with --advertise`;
  throw new MeshError("INVALID_ARGUMENT", message);
}
