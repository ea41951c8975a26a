import type { RouteSpec } from "../../../../../routing/core/route-spec.ts";
import { NEEDS_CERT_FILE_PHRASE } from "../../../../../shared/core/problem-phrases.ts";

/**
 * The number of ACME hosts is limited, because each gateway sends its whole host list to the other gateways every
 * second.
 */
export const MAX_HOSTS = 250;

const DNS_NAME = /^(?:[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?\.)+[a-z](?:[a-z0-9-]{0,61}[a-z0-9])?$/;

export function isDnsName(host: string): boolean {
  return DNS_NAME.test(host);
}

export function hostsOfRoute({ rules = [] }: RouteSpec): string[] {
  const hosts = rules.flatMap(({ matches = [] }) => matches.flatMap(({ host }) => host ?? []));
  return [...new Set(hosts.map((host) => host.toLowerCase()))].sort();
}

/** @param isHeld returns true for the hosts to prefer when there are more than `MAX_HOSTS` */
export function selectHostsToOrder(hosts: readonly string[], isHeld: (host: string) => boolean) {
  const names = hosts.filter(isDnsName).sort((a, b) => Number(isHeld(b)) - Number(isHeld(a)));
  const wanted = new Set(names.slice(0, MAX_HOSTS));
  const whyNot = (host: string): string => {
    if (host.startsWith("*")) return "HTTP-01 cannot prove a wildcard";
    return isDnsName(host)
      ? `a gateway orders for ${MAX_HOSTS} hosts at most`
      : "it is no DNS name";
  };
  const refused = hosts
    .filter((host) => !wanted.has(host))
    .map((host) => ({ host, problem: `${whyNot(host)}; ${NEEDS_CERT_FILE_PHRASE}` }));
  return { wanted: [...wanted], refused };
}
