import {
  DEFAULT_NAMESPACE,
  isName,
  type ServiceKey,
  serviceKey,
  splitServiceKey,
} from "../model/names.ts";
import { echo } from "../model/text.ts";
import { matchHost, routeTable } from "../routing/match.ts";
import { DEFAULT_RULE } from "../routing/route-spec.ts";

/** What a name means to Weir. */
export interface NamedPort {
  readonly key: ServiceKey;
  /** `undefined` leaves it to the protocol. */
  readonly port: string | undefined;
  /** The rule whose backends a cluster holds. Default: those of the whole service. */
  readonly split?: string | undefined;
}

/** Names without a namespace mean the default one, whatever the client. */
const ROUTES = routeTable(DEFAULT_NAMESPACE, []);

const SERVICE = /^(?:([^/:]+)\/)?([^/:]+)(?::([^/:]+))?$/;

/**
 * The service that a client asks for, in `xds:///NAME` or by the name of its cluster: `orders`, `shop/orders`,
 * `orders.weir` or `orders.shop.weir`. After a colon a port's name selects that port; a number says nothing, as in
 * the URLs of agents. After a tilde follows the name of a rule.
 *
 * @returns a sentence for a name that no service can have
 */
export function parseResourceName(name: string): NamedPort | string {
  const [plain = "", split = "", more] = name.split("~");
  const parsed = isName(split) && more === undefined ? parseResourceName(plain) : "";
  if (typeof parsed !== "string") return { ...parsed, split };
  const [, namespace = DEFAULT_NAMESPACE, service = "", port] = SERVICE.exec(name) ?? [];
  const named = /^\d+$/.test(port ?? "") ? undefined : port;
  const isPort = named === undefined || isName(named);
  if (isName(namespace) && isName(service) && isPort) {
    return { key: serviceKey(namespace, service), port: named };
  }
  const host = matchHost(ROUTES, service);
  if (host !== undefined && isPort) {
    return { key: serviceKey(host.namespace, host.service), port: named };
  }
  return `${echo(name)} names no service: it is SERVICE or NAMESPACE/SERVICE, of lower-case letters, digits and hyphens`;
}

/** One name for all of the above: `shop/orders`, `shop/orders:admin` or `shop/orders~beta`. */
export function clusterName({ key, port, split = DEFAULT_RULE }: NamedPort): string {
  const { namespace, service } = splitServiceKey(key);
  const name = port === undefined ? `${namespace}/${service}` : `${namespace}/${service}:${port}`;
  return split === DEFAULT_RULE ? name : `${name}~${split}`;
}
