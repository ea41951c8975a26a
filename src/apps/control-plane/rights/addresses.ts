import { isIP } from "node:net";
import { TrustedProxies as Networks } from "../../../proxy/request/client-address.ts";
import { isNetwork } from "../../../shared/config/networks.ts";

/** Cloud metadata addresses, which serve a machine's credentials, and addresses that are not a single host. */
const NEVER_BY_DEFAULT = new Networks([
  ...["169.254.0.0/16", "fe80::/10", "fd00:ec2::254", "100.100.100.200"],
  ...["0.0.0.0/8", "::", "224.0.0.0/3", "ff00::/8"],
]);

const LOOPBACK = new Networks(["127.0.0.0/8", "::1"]);

const METADATA_NAME = /^(metadata|instance-data)(\.(google\.internal|goog|ec2\.internal))?$/;

/** DNS resolvers interpret names such as `2130706433` and `0x7f.1` as IP addresses. */
const ENDS_IN_NUMBER = /(^|\.)(\d+|0x[0-9a-f]*)$/;

const HOST_PATTERN = /^(\*\.)?[a-z0-9_]([a-z0-9_.-]*[a-z0-9])?$/;

/** Decides whether a caller at `peerHost` may use `host`: an IP address, a DNS name, or `unix` for any socket. */
export type HostTest = (host: string, peerHost: string) => boolean;

export function isAddressPattern(text: string): boolean {
  return text === "*" || isNetwork(text) || (HOST_PATTERN.test(text) && !ENDS_IN_NUMBER.test(text));
}

/** The default address check. It rejects only dangerous hosts, because NAT and load balancers hide a caller's address. */
export const isHostAllowedByDefault: HostTest = (given, peerHost) => {
  const host = normalised(given);
  const isLocalCaller = (): boolean => contains(LOOPBACK, peerHost);
  if (isIP(host) !== 0)
    return !contains(NEVER_BY_DEFAULT, host) && (!contains(LOOPBACK, host) || isLocalCaller());
  if (host === "localhost" || host.endsWith(".localhost")) return isLocalCaller();
  return !METADATA_NAME.test(host) && !ENDS_IN_NUMBER.test(host);
};

/** @param patterns networks, names, `*.suffix`, `unix`, `peer` for the caller's own address, or `*` */
export function compileHostPatterns(patterns: readonly string[]): HostTest {
  const networks = new Networks(patterns.filter(isNetwork));
  return (given, peerHost) => {
    const host = normalised(given);
    if (contains(networks, host)) return true;
    return patterns.some((pattern) => {
      if (pattern === "peer") return host === peerHost;
      return pattern.startsWith("*") ? host.endsWith(pattern.slice(1)) : host === pattern;
    });
  };
}

function contains(networks: Networks, host: string): boolean {
  return isIP(host) !== 0 && networks.trusts(host);
}

function normalised(host: string): string {
  return host.toLowerCase().replace(/\.$/, "");
}
