const MAPPED_PREFIX = /^::ffff:(?=\d+\.)/i;

/** These /64 networks hold the addresses of unrelated IPv4 clients. Source: RFC 4291, 2.5.5, RFC 6052 and RFC 8215. */
const TRANSLATED = /^(?:0:0:0:0$|64:ff9b:)/;

/** Returns `192.0.2.1` for `::ffff:192.0.2.1`, which is how a dual-stack socket reports an IPv4 peer. */
export function withoutIpv4Mapping(address: string): string {
  return address.replace(MAPPED_PREFIX, "");
}

/** The groups of a valid IPv6 address, with `::` expanded. An IPv4 address at the end stays one entry. */
export function ipv6Groups(address: string): string[] {
  const [front = [], back = []] = address
    .split("::")
    .map((part) => (part === "" ? [] : part.split(":")));
  const length = (address.includes(".") ? 7 : 8) - front.length - back.length;
  return [...front, ...Array.from({ length }, () => "0"), ...back];
}

/**
 * Identifies an internet subscriber. This is normally the /64 network, because one subscriber can use any address in
 * it.
 * @param address a valid IPv6 address
 */
export function subscriberNetwork(address: string): string {
  const groups = ipv6Groups(address).slice(0, 4);
  const network = groups.map((group) => Number.parseInt(group, 16).toString(16)).join(":");
  return TRANSLATED.test(network) ? address : `${network}::/64`;
}
