/** Docker answers `CONTAINER.NETWORK` itself, so a network named `weir` would take over names such as `orders.weir`. */
export const NETWORK_NAME = "weir-mesh";

export const BRIDGE_NAME = "weir0";

/** The bridge's subnet. Docker allocates container addresses in the lower half, and the agent uses the upper half. */
export interface BridgeSubnet {
  readonly cidr: string;
  readonly gateway: string;
  readonly containerRange: string;
  readonly serviceRange: string;
  /** The subnet's first address, as a number. */
  readonly base: number;
  /** The number of addresses in each half. */
  readonly halfSize: number;
}

/** @returns `undefined` unless the text is the first address of an IPv4 network with a prefix of 16 to 24 bits */
export function parseBridgeSubnet(cidr: string): BridgeSubnet | undefined {
  const [, address = "", prefix] = /^([\d.]+)\/(1[6-9]|2[0-4])$/.exec(cidr) ?? [];
  const [base, halfBits] = [toNumber(address), Number(prefix) + 1];
  const halfSize = 2 ** (32 - halfBits);
  if (toAddress(base) !== address || base % (2 * halfSize) !== 0) return undefined;
  return {
    cidr,
    gateway: toAddress(base + 1),
    containerRange: `${address}/${halfBits}`,
    serviceRange: `${toAddress(base + halfSize)}/${halfBits}`,
    base,
    halfSize,
  };
}

export function isContainerAddress({ base, halfSize }: BridgeSubnet, address: string): boolean {
  const offset = toNumber(address) - base;
  return offset > 1 && offset < halfSize;
}

/** Returns the first unused service address, starting at a position that `seed` selects. */
export function findServiceAddress(
  { base, halfSize }: BridgeSubnet,
  seed: bigint,
  used: ReadonlySet<string>,
): string | undefined {
  // The last address is the broadcast address.
  const count = halfSize - 1;
  const start = Number(BigInt.asUintN(32, seed));
  for (let step = 0; step < count; step++) {
    const address = toAddress(base + halfSize + ((start + step) % count));
    if (!used.has(address)) return address;
  }
  return undefined;
}

function toNumber(address: string): number {
  return address.split(".").reduce((value, part) => value * 256 + Number(part), 0);
}

function toAddress(value: number): string {
  return [24, 16, 8, 0].map((shift) => (value >>> shift) & 255).join(".");
}
