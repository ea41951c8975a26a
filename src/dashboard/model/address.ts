import type { ServiceName } from "./mesh.ts";

/** The views have addresses of their own, in the part after `#`: `#/services/default/orders?period=hour`. */
export interface Address {
  /** `["services", "default", "orders"]` */
  readonly path: readonly string[];
  readonly query: Readonly<Record<string, string>>;
}

/** @param hash of the window's location */
export function readAddress(hash: string): Address {
  const [path = "", query = ""] = hash.replace(/^#\/?/, "").split("?", 2);
  return {
    path: path.split("/").filter(Boolean).map(decoded),
    query: Object.fromEntries(new URLSearchParams(query)),
  };
}

/** @param query what is empty is left out */
export function addressOf(path: readonly string[], query: Record<string, string> = {}): string {
  const given = Object.entries(query).filter(([, value]) => value !== "");
  const search = given.length === 0 ? "" : `?${new URLSearchParams(given)}`;
  return `#/${path.map(encodeURIComponent).join("/")}${search}`;
}

export function serviceAddress({ namespace, name }: ServiceName): string {
  return addressOf(["services", namespace, name]);
}

/** People type addresses by hand. */
function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}
