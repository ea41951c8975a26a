import type { Endpoint } from "../model/endpoint.ts";
import type { Metadata } from "../model/instance.ts";
import { MAX_METADATA_VALUE_BYTES } from "../model/validate-metadata.ts";

/**
 * What Consul knows of a service and Weir has no field for, as metadata. Consul reserves this prefix in its own Meta.
 * Source: developer.hashicorp.com/consul/docs/reference/service, `meta`.
 */
const PREFIX = "consul-";

/** Separated by commas. Those that do not fit continue in `consul-tags-2` and so on. */
const TAGS = "consul-tags";
/** As registered, where Weir's name or id differs. */
export const NAME = "consul-name";
export const ID = "consul-id";
/** The replica that runs its checks. */
export const AGENT = "consul-agent";
/** The state of each check, separated by commas, where they say more than the instance's health. */
export const CHECKS = "consul-checks";

/** Set where name or tags do not fit into the metadata: the native registration has them. */
export const MORE = "consul-more";
/** Set for a service without a port, which the mesh lists at a placeholder. */
export const NO_PORT = "consul-no-port";

/** Begins the `native` of an instance that a client of Consul registered. */
export const NATIVE_PREFIX = "consul:";

/** A comma separates tags, and values must be as long in bytes as in characters. */
const NOT_PLAIN = /[^ -~]|[,%]/gu;

const PIECE = new RegExp(
  `.{1,${MAX_METADATA_VALUE_BYTES - 1}}(?:,|$)|.{1,${MAX_METADATA_VALUE_BYTES}}`,
  "g",
);

/** Cut between tags, unless one is longer than a value may be. */
export function tagsToMetadata(tags: readonly string[]): [string, string][] {
  const all = tags
    .map((tag) => tag.toWellFormed().replace(NOT_PLAIN, encodeURIComponent))
    .join(",");
  return (all.match(PIECE) ?? []).map((piece, index) => [keyOfPiece(index), piece]);
}

export function tagsIn(metadata: Metadata): string[] {
  let all = "";
  for (let index = 0; metadata.has(keyOfPiece(index)); index++) {
    all += metadata.get(keyOfPiece(index));
  }
  return all.split(",").filter(Boolean).map(decoded);
}

type Labelled = Pick<Endpoint, "metadata" | "native">;

/** The name that a Consul client registered it under; `undefined` for an instance that came another way. */
export function nameIn(endpoint: Labelled, service: string): string | undefined {
  const { metadata } = endpoint;
  return (
    overflowOf(endpoint)?.name ?? metadata.get(NAME) ?? (metadata.has(AGENT) ? service : undefined)
  );
}

export function tagsOf(endpoint: Labelled): readonly string[] {
  return overflowOf(endpoint)?.tags ?? tagsIn(endpoint.metadata);
}

function overflowOf({ metadata, native }: Labelled): { name: string; tags: string[] } | undefined {
  const isThere = metadata.has(MORE) && native?.startsWith(NATIVE_PREFIX);
  return isThere ? JSON.parse(native?.slice(NATIVE_PREFIX.length) ?? "").definition : undefined;
}

/** What its program registered, and metadata of instances that came another way. */
export function metaIn(metadata: Metadata): Record<string, string> {
  return Object.fromEntries([...metadata].filter(([key]) => !isReserved(key)));
}

export function isReserved(key: string): boolean {
  return key.startsWith(PREFIX);
}

function keyOfPiece(index: number): string {
  return index === 0 ? TAGS : `${TAGS}-${index + 1}`;
}

/** Programs may write this metadata themselves, without escapes. */
function decoded(tag: string): string {
  try {
    return decodeURIComponent(tag);
  } catch {
    return tag;
  }
}
