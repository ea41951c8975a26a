import type { LookupAddress } from "node:dns";
import { Resolver } from "node:dns/promises";
import { readOrEmpty } from "../files/text-file.ts";
import { wordsByLine } from "./machine-names.ts";
import { namesToAsk, type ResolverSettings, readResolverSettings } from "./resolver-settings.ts";

/** The errors after which the system's resolver goes on with the next name of its search list. */
const NO_SUCH_NAME = ["ENOTFOUND", "ENODATA"];

/** Whether the system's resolver would ask DNS for this name, and not the hosts file or multicast DNS. */
export function isDnsName(host: string, hostsFile: string, settings: ResolverSettings): boolean {
  const name = host.toLowerCase().replace(/\.$/, "");
  if (wordsByLine(hostsFile).flat().includes(name)) return false;
  const { clusterDomain } = settings;
  const isInCluster = clusterDomain !== undefined && name.endsWith(`.${clusterDomain}`);
  return isInCluster || !/(?:^|\.)local(?:host)?$/.test(name);
}

/**
 * Asks DNS without the system's resolver, which needs a thread.
 * @returns no addresses after a failure, or if the system's resolver might answer differently
 */
export async function lookUpDirectly(host: string): Promise<LookupAddress[]> {
  const settings = readResolverSettings();
  if (process.platform !== "linux" || !isDnsName(host, readOrEmpty("/etc/hosts"), settings))
    return [];
  return firstAnswer(new Resolver({ timeout: 2_000, tries: 1 }), namesToAsk(host, settings));
}

/** Returns the addresses of the first name that has any. After a name without an answer, the result is unknown. */
export async function firstAnswer(
  resolver: Record<"resolve4" | "resolve6", (name: string) => Promise<string[]>>,
  names: readonly string[],
): Promise<LookupAddress[]> {
  for (const name of names) {
    const answers = await Promise.allSettled([resolver.resolve4(name), resolver.resolve6(name)]);
    const found = answers.flatMap((answer, index) =>
      answer.status === "fulfilled"
        ? answer.value.map((address) => ({ address, family: index === 0 ? 4 : 6 }))
        : [],
    );
    const isAbsent = answers.every(
      (answer) => answer.status === "rejected" && NO_SUCH_NAME.includes(answer.reason.code),
    );
    if (!isAbsent) return found;
  }
  return [];
}
