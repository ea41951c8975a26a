import type { ServiceName } from "./mesh.ts";

/** The parsed URL fragment that selects a view, such as `#/services/default/orders?period=hour`. */
export interface ViewAddress {
  /** The path segments, such as `["services", "default", "orders"]`. */
  readonly path: readonly string[];
  readonly query: Readonly<Record<string, string>>;
}

export function parseViewAddress(hash: string): ViewAddress {
  const [path = "", query = ""] = hash.replace(/^#\/?/, "").split("?", 2);
  const parts = path.split("/").filter(Boolean).map(decodePart);
  return {
    path: parts.length === 0 ? ["services"] : parts,
    query: Object.fromEntries(new URLSearchParams(query)),
  };
}

/** Builds the URL fragment of a view, omitting query parameters with an empty value. */
export function viewHref(path: readonly string[], query: Record<string, string> = {}): string {
  const given = Object.entries(query).filter(([, value]) => value !== "");
  const search = given.length === 0 ? "" : `?${new URLSearchParams(given)}`;
  return `#/${path.map(encodeURIComponent).join("/")}${search}`;
}

export function serviceHref({ namespace, name }: ServiceName): string {
  return viewHref(["services", namespace, name]);
}

export function instanceHref({ namespace, name }: ServiceName, id: string): string {
  return viewHref(["services", namespace, name, "instances", id]);
}

/** Returns a malformed segment unchanged, because users may type the URL. */
function decodePart(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}
