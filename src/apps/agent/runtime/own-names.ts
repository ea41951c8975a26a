/** Resolves the short names in an agent's settings. Their namespace depends on the identity, which a join reveals later. */
import { isDeepStrictEqual } from "node:util";
import { callerServices } from "../../../client/caller-services.ts";
import type { MeshIdentity } from "../../../identity/mesh-identity.ts";
import { DEFAULT_NAMESPACE } from "../../../shared/core/names.ts";
import {
  ownNamespace,
  registrationNamespace,
  SEVERAL_NAMESPACES,
} from "../../../shared/core/own-namespace.ts";
import type { ProxyConfig } from "./settings.ts";

export interface OwnNamespaces {
  /** The namespace of the short names that the agent calls. */
  readonly called: string;
  /** The namespace of the short names of the agent's own services. */
  readonly registered: string;
}

/** The configuration fields, of any role, that hold resolved names. */
const NAMED_FIELDS: readonly string[] = [
  "namespace",
  "subscribe",
  "services",
  "instances",
  "routes",
  "tcp",
  "upstream",
  "programs",
  "programOf",
  "sources",
];

/**
 * Builds a configuration without the setting `namespace`, as for an agent that has no identity.
 * @param served the names of the agent's own services
 * @returns a configuration that `withOwnNames` must complete
 */
export function configWithOpenNames<Config extends ProxyConfig>(
  served: readonly string[],
  env: Readonly<Record<string, string | undefined>>,
  build: (namespaces: OwnNamespaces) => Config,
): Config {
  const buildIn = (namespaces: OwnNamespaces): Config => {
    const config = build(namespaces);
    const sources = config.sources.map((one) =>
      one.name === "namespace" ? { ...one, value: config.namespace } : one,
    );
    return { ...config, sources };
  };
  // The identity may still remove the ambiguity, so the first pass must not reject short names.
  const alone = ownNamespace([], served);
  const called = alone === SEVERAL_NAMESPACES ? DEFAULT_NAMESPACE : alone;
  const assumed = { called, registered: DEFAULT_NAMESPACE };
  const first = buildIn(assumed);
  const tokens = { tokenFile: first.controlPlaneTokenFile, token: env["WEIR_TOKEN"] || undefined };
  const namesFor = (identity: MeshIdentity | undefined, running?: string): object => {
    const certified = callerServices(identity, tokens);
    // A reload that removes instances must not give another meaning to the names of the remaining callers.
    const kept = served.length === 0 || running === SEVERAL_NAMESPACES ? running : undefined;
    const actual = {
      called: kept ?? ownNamespace(certified, served),
      registered: registrationNamespace(certified),
    };
    if (isDeepStrictEqual(actual, assumed)) return {};
    const fields = Object.entries(buildIn(actual));
    return Object.fromEntries(fields.filter(([name]) => NAMED_FIELDS.includes(name)));
  };
  return { ...first, namesFor };
}

/**
 * Completes a configuration once the agent's identity is known.
 * @param running the configuration in effect, during a reload
 * @throws MeshError INVALID_ARGUMENT if a short name is ambiguous
 */
export function withOwnNames<Config extends ProxyConfig>(
  { namesFor, ...config }: Config,
  identity: MeshIdentity | undefined,
  running?: ProxyConfig,
): Config {
  return { ...config, ...namesFor?.(identity, running?.namespace) } as Config;
}
