import { isIP } from "node:net";
import { z } from "zod";

interface NetworkParts {
  readonly address: string;
  readonly bits: number;
  readonly family: "ipv4" | "ipv6";
}

/** Whether a text names a network: `10.0.0.0/8`, `fd00::/8` or a single address. */
export function isNetwork(text: string): boolean {
  const { address, bits, family } = networkParts(text);
  return isIP(address) > 0 && bits >= 0 && bits <= (family === "ipv6" ? 128 : 32);
}

export function networkParts(text: string): NetworkParts {
  const [address = "", bits] = text.split("/", 2);
  const family = address.includes(":") ? "ipv6" : "ipv4";
  const all = family === "ipv6" ? 128 : 32;
  const isNumber = bits === undefined || /^[0-9]{1,3}$/.test(bits);
  return { address, bits: isNumber ? Number(bits ?? all) : Number.NaN, family };
}

export const networkField = z.string().refine(isNetwork, {
  error: ({ input }) => `${input} is not a network; write ADDRESS/BITS, for example 10.0.0.0/8`,
});
