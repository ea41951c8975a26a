import type { EventCounter } from "../../../../../shared/core/event-counter.ts";
import type { DnsResponseCode } from "../../../../../shared/dns/core/dns-message.ts";
import { listenForDns, type RunningDnsServer } from "../../../../../shared/dns/dns-listener.ts";
import type { OwnDatacenter } from "../../datacenter.ts";
import { type DnsRegistry, DnsResponder, type ListReplicas } from "./dns-responder.ts";

/** Answers DNS queries from the registry. @throws MeshError LISTEN_FAILED with advice on how to fix the problem */
export function startDnsServer(
  address: string,
  registry: DnsRegistry,
  answers: EventCounter<DnsResponseCode>,
  datacenter: OwnDatacenter,
  replicas?: ListReplicas,
): Promise<RunningDnsServer> {
  return listenForDns(address, "--dns", new DnsResponder(registry, answers, datacenter, replicas));
}
