import type { Endpoint } from "./endpoint.ts";
import type { Metadata } from "./instance.ts";
import { MAX_METADATA_VALUE_BYTES } from "./validate-metadata.ts";

/**
 * The prefix of metadata keys for Consul data that has no Weir field. Consul reserves this prefix in its own Meta.
 * Source: developer.hashicorp.com/consul/docs/reference/service, `meta`.
 */
const PREFIX = "consul-";

/** The metadata key for comma-separated tags. Tags that do not fit continue in `consul-tags-2` and so on. */
const TAGS = "consul-tags";
/** Metadata keys for the name and id as registered in Consul, set if Weir's name or id differs. */
export const CONSUL_NAME_KEY = "consul-name";
export const CONSUL_ID_KEY = "consul-id";
/** The metadata key for the replica that runs the instance's Consul checks. */
export const CONSUL_AGENT_KEY = "consul-agent";
/** The metadata key for the comma-separated check states, set if they add detail to the instance's health. */
export const CONSUL_CHECKS_KEY = "consul-checks";

/** A metadata flag, set if the name or tags do not fit into the metadata and are stored in `native` instead. */
export const CONSUL_OVERFLOW_KEY = "consul-more";
/** A metadata flag for a service without a port, which the mesh lists with a placeholder. */
export const CONSUL_NO_PORT_KEY = "consul-no-port";

export const CONSUL_NATIVE_PREFIX = "consul:";

/** Characters to escape in tags: the separator, `%`, and non-ASCII, so that byte length equals character length. */
const NOT_PLAIN = /[^ -~]|[,%]/gu;

const PIECE = new RegExp(
  `.{1,${MAX_METADATA_VALUE_BYTES - 1}}(?:,|$)|.{1,${MAX_METADATA_VALUE_BYTES}}`,
  "g",
);

/** Encodes tags as metadata entries. Long lists are split between tags, unless one tag exceeds the value limit. */
export function tagsToMetadata(tags: readonly string[]): [string, string][] {
  const all = tags
    .map((tag) => tag.toWellFormed().replace(NOT_PLAIN, encodeURIComponent))
    .join(",");
  return (all.match(PIECE) ?? []).map((piece, index) => [keyOfPiece(index), piece]);
}

export function tagsFromMetadata(metadata: Metadata): string[] {
  let all = "";
  for (let index = 0; metadata.has(keyOfPiece(index)); index++) {
    all += metadata.get(keyOfPiece(index));
  }
  return all.split(",").filter(Boolean).map(decoded);
}

type Labelled = Pick<Endpoint, "metadata" | "native">;

/** Returns the name under which a Consul client registered the endpoint; `undefined` for other endpoints. */
export function registeredConsulNameOf(endpoint: Labelled, service: string): string | undefined {
  const { metadata } = endpoint;
  return (
    overflowOf(endpoint)?.name ??
    metadata.get(CONSUL_NAME_KEY) ??
    (metadata.has(CONSUL_AGENT_KEY) ? service : undefined)
  );
}

export function consulTagsOf(endpoint: Labelled): readonly string[] {
  return overflowOf(endpoint)?.tags ?? tagsFromMetadata(endpoint.metadata);
}

function overflowOf({ metadata, native }: Labelled): { name: string; tags: string[] } | undefined {
  const isThere = metadata.has(CONSUL_OVERFLOW_KEY) && native?.startsWith(CONSUL_NATIVE_PREFIX);
  return isThere
    ? JSON.parse(native?.slice(CONSUL_NATIVE_PREFIX.length) ?? "").definition
    : undefined;
}

/** Returns Consul's `Meta` for an instance: all metadata except the reserved `consul-` keys. */
export function consulMetaFromMetadata(metadata: Metadata): Record<string, string> {
  return Object.fromEntries([...metadata].filter(([key]) => !isReservedConsulKey(key)));
}

export function isReservedConsulKey(key: string): boolean {
  return key.startsWith(PREFIX);
}

function keyOfPiece(index: number): string {
  return index === 0 ? TAGS : `${TAGS}-${index + 1}`;
}

/** Decodes a tag. Returns invalid escapes unchanged, because programs may write this metadata themselves. */
function decoded(tag: string): string {
  try {
    return decodeURIComponent(tag);
  } catch {
    return tag;
  }
}
