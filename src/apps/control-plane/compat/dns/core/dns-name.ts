import { MESH_DOMAIN } from "../../../../../routing/core/match.ts";
import { consulNameToServiceKeys } from "../../../../../shared/core/consul-names.ts";
import {
  DEFAULT_NAMESPACE,
  isName,
  type ServiceKey,
  serviceKey,
} from "../../../../../shared/core/names.ts";

export type DnsName =
  | { readonly kind: "zone"; readonly zone: string }
  /** An empty `tag` selects all instances of the service. */
  | {
      readonly kind: "service";
      readonly zone: string;
      readonly service: ServiceKey;
      /** The key used if the Consul name collided with another name. It is looked up before `service`. */
      readonly hashed?: ServiceKey | undefined;
      readonly tag: string;
      readonly datacenter?: string | undefined;
    }
  | { readonly kind: "address"; readonly zone: string; readonly ip: string }
  | { readonly kind: "unknown"; readonly zone: string };

const CONSUL_DOMAIN = "consul";

const ADDRESS_LABEL = "addr";

interface Wanted {
  readonly service: string;
  readonly namespace?: string | undefined;
  readonly tag?: string;
  readonly datacenter?: string | undefined;
}

/**
 * Parses `SERVICE[.NAMESPACE].weir`, `[TAG.]SERVICE.service[.DATACENTER].consul`, their `_SERVICE._tcp` forms, and the
 * names that `instanceDnsName` builds.
 * @param text case-insensitive, without a trailing dot
 * @returns `undefined` for a name in another zone
 */
export function parseDnsName(text: string, isIp: (text: string) => boolean): DnsName | undefined {
  const labels = text.toLowerCase().split(".");
  const zone = labels.pop() ?? "";
  if (zone !== MESH_DOMAIN && zone !== CONSUL_DOMAIN) return undefined;
  if (labels.length === 0) return { kind: "zone", zone };
  const ip = addressIn(labels);
  if (ip !== undefined && isIp(ip)) return { kind: "address", zone, ip };
  const wanted = zone === MESH_DOMAIN ? meshService(labels) : consulService(labels);
  const { service = "", namespace = DEFAULT_NAMESPACE, tag = "" } = wanted ?? {};
  if (zone === CONSUL_DOMAIN && service !== "") {
    const [plain, hashed] = consulNameToServiceKeys(service);
    return { kind: "service", zone, service: plain, hashed, tag, datacenter: wanted?.datacenter };
  }
  // Both names come from the client, so validate them before building a service key.
  if (!isName(service) || !isName(namespace)) return { kind: "unknown", zone };
  return { kind: "service", zone, service: serviceKey(namespace, service), tag };
}

/**
 * Builds an instance's DNS name, such as `10.0.0.7.8080.addr.weir`. The port is included because HAProxy treats one
 * name as one server. The address is included so that later queries need no registry lookup.
 */
export function instanceDnsName(ip: string, port: number, zone: string): string {
  // Host names must not begin or end with a hyphen.
  const label = ip.replace(/^::/, "0::").replace(/::$/, "::0").replaceAll(":", "-");
  return `${label}.${port}.${ADDRESS_LABEL}.${zone}`;
}

function addressIn(labels: readonly string[]): string | undefined {
  // Consul's hexadecimal address form, which clients may have cached from Consul's SRV records.
  const [hex = "", marker] = labels;
  if (marker === ADDRESS_LABEL && /^[\da-f]{8}$/.test(hex))
    return hex
      .match(/../g)
      ?.map((byte) => Number.parseInt(byte, 16))
      .join(".");
  if (labels.length < 3 || labels.at(-1) !== ADDRESS_LABEL) return undefined;
  return labels.slice(0, -2).join(".").replaceAll("-", ":");
}

function meshService(labels: readonly string[]): Wanted | undefined {
  const srv = srvForm(labels.slice(0, 2));
  const [namespace, ...rest] = labels.slice(srv === undefined ? 1 : 2);
  if (rest.length > 0) return undefined;
  return { service: labels[0] ?? "", ...srv, namespace };
}

function consulService(labels: readonly string[]): Wanted | undefined {
  const marker = labels.lastIndexOf("service");
  const [datacenter, suffix = "dc", ...rest] = labels.slice(marker + 1);
  if (marker < 1 || suffix !== "dc" || rest.length > 0) return undefined;
  const named = labels.slice(0, marker);
  const wanted = srvForm(named) ?? { service: named.pop() ?? "", tag: named.join(".") };
  return { ...wanted, datacenter };
}

/** Parses the form `_orders._tcp` (RFC 2782). Consul allows a tag in place of the protocol. */
function srvForm(labels: readonly string[]): Wanted | undefined {
  const [service = "", tag = ""] = labels;
  if (labels.length !== 2 || !service.startsWith("_") || !tag.startsWith("_")) return undefined;
  return { service: service.slice(1), tag: tag === "_tcp" ? "" : tag.slice(1) };
}
