import { BlockList, isIP } from "node:net";
import { readOrEmpty } from "../../../../shared/files/text-file.ts";

/**
 * Whether a connection comes from the pod's own node. Depending on the network plugin, the kubelet uses the node's
 * address or that of the pod's default gateway.
 */
export function isFromNode(address: string, nodeIp = ""): boolean {
  const familyOf = (one: string) => (isIP(one) === 6 ? "ipv6" : "ipv4");
  const own = new BlockList();
  for (const one of [nodeIp, ...defaultGateways()])
    if (isIP(one) !== 0) own.addAddress(one, familyOf(one));
  return own.check(address, familyOf(address));
}

function defaultGateways(): string[] {
  const v4 = readOrEmpty("/proc/net/route").matchAll(/^\S+\t0{8}\t(?!0{8})(\w{8})/gm);
  const v6 = readOrEmpty("/proc/net/ipv6_route").matchAll(/^0{32} 00 \w+ \w+ (?!0{32})(\w{32})/gm);
  return [
    ...Array.from(v4, ([, hex = ""]) => Buffer.from(hex, "hex").reverse().join(".")),
    ...Array.from(v6, ([, hex = ""]) => hex.replaceAll(/.{4}(?!$)/g, "$&:")),
  ];
}
