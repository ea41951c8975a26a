import { readOrEmpty } from "../files/text-file.ts";
import { wordsByLine } from "./machine-names.ts";

/** What `/etc/resolv.conf` says about completing a name. */
export interface ResolverSettings {
  readonly search: readonly string[];
  readonly ndots: number;
  /** The domain of the Kubernetes cluster, if the kubelet has written the file. */
  readonly clusterDomain: string | undefined;
}

export function readResolverSettings(): ResolverSettings {
  return parseResolverSettings(readOrEmpty("/etc/resolv.conf"));
}

export function parseResolverSettings(text: string): ResolverSettings {
  const lines = wordsByLine(text);
  const [, ...domains] = lines.findLast(([word]) => word === "search" || word === "domain") ?? [];
  const search = domains.map((one) => one.replace(/\.$/, "")).filter((one) => one !== "");
  const option = lines.flat().findLast((word) => word.startsWith("ndots:"));
  // The kubelet lists NAMESPACE.svc.DOMAIN and svc.DOMAIN before other domains. A namespace may itself be named `svc`.
  const ofServices = search.find(
    (one) => one.startsWith("svc.") && search.some((other) => other.endsWith(`.${one}`)),
  );
  return {
    search,
    ndots: Number(option?.slice("ndots:".length) ?? 1),
    clusterDomain: ofServices?.slice("svc.".length),
  };
}

/** Returns the names for which glibc would ask DNS, in order. Source: resolv.conf(5). */
export function namesToAsk(host: string, { search, ndots }: ResolverSettings): string[] {
  if (host.endsWith(".")) return [host];
  const completed = search.map((domain) => `${host}.${domain}`);
  return host.split(".").length > ndots ? [host, ...completed] : [...completed, host];
}

/**
 * Returns the names that glibc would try in a pod, and that musl skips: it uses no search list for a name with `ndots`
 * dots. The agent's image has musl, whatever the application's image has.
 */
export function namesSkippedByMusl(host: string, settings: ResolverSettings): string[] {
  const [first, ...completed] = namesToAsk(host, settings);
  return settings.clusterDomain !== undefined && first === host ? completed : [];
}

/** Completes the host in `NAME.NAMESPACE.svc:PORT` if musl would not, for a client that resolves names itself. */
export function withClusterDomain(address: string): string {
  const [, host, port] = /^(.+\.svc)(:\d+)$/.exec(address) ?? [];
  if (host === undefined) return address;
  const settings = readResolverSettings();
  const name = `${host}.${settings.clusterDomain}`;
  return namesSkippedByMusl(host, settings).includes(name) ? `${name}${port}` : address;
}
