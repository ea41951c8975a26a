import {
  balancingDeviationsOf,
  ENVOY_HASH_MIN_MINOR,
} from "../../../discovery/core/xds/client-balancing.ts";
import type { XdsClientKind } from "../../../discovery/core/xds/client-kind.ts";

const LIBRARIES: readonly (readonly [XdsClientKind, string])[] = [
  ["c-core", "Python, C++"],
  ["grpc", "Go"],
  ["java", "Java"],
  ["node", "Node"],
];

/** Lists the parts of a policy that xDS clients do not support. Covers all client kinds, as any may connect later. */
export function xdsLimitationNotes(balancing: string): string[] {
  const textsOf = (kind: XdsClientKind, minor?: number): string[] =>
    balancingDeviationsOf(kind, balancing, minor).map(({ text }) => text);
  const languages = new Map<string, string[]>();
  for (const [kind, name] of LIBRARIES) {
    for (const text of textsOf(kind)) languages.set(text, [...(languages.get(text) ?? []), name]);
  }
  const envoy = textsOf("envoy");
  const older = textsOf("envoy", ENVOY_HASH_MIN_MINOR - 1).filter((text) => !envoy.includes(text));
  return [
    ...[...languages].map(([text, names]) =>
      names.length === LIBRARIES.length
        ? `in gRPC's libraries, ${text}`
        : `in gRPC for ${names.join(", ")}, ${text}`,
    ),
    ...envoy.map((text) => `in Envoy, ${text}`),
    ...older.map((text) => `in Envoy before 1.${ENVOY_HASH_MIN_MINOR}, ${text}`),
  ];
}
