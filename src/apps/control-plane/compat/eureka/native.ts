import { EUREKA_PREFIX } from "../../../../shared/core/eureka-native.ts";

/** Encodes a JSON array: the application, `lastDirtyTimestamp`, and the fields that do not fit into the metadata. */
export function encodeEurekaNative(
  application: string,
  dirtyMs: number,
  overflow?: object,
): string {
  return `${prefixOf(application)}${dirtyMs}${overflow ? `,${JSON.stringify(overflow)}` : ""}]`;
}

export function decodeEurekaNative(native: string | undefined): {
  readonly dirtyMs: number;
  readonly overflow?: unknown;
  /** The revision of the drain that stands for an override without a maintenance record. */
  readonly overrideRevision?: number | undefined;
} {
  if (!native?.startsWith(EUREKA_PREFIX)) return { dirtyMs: 0 };
  const [, dirtyMs, overflow, overrideRevision] = JSON.parse(native.slice(EUREKA_PREFIX.length));
  return { dirtyMs, overflow, overrideRevision };
}

/** Appends the revision of an override's drain. An undrain changes the revision, and so ends the override. */
export function withOverrideRevision(native: string, revision: number | undefined): string {
  if (revision === undefined) return native;
  const [application, dirtyMs, overflow = null] = JSON.parse(native.slice(EUREKA_PREFIX.length));
  return `${EUREKA_PREFIX}${JSON.stringify([application, dirtyMs, overflow, revision])}`;
}

export function isOfOtherApplication(native: string | undefined, application: string): boolean {
  return native?.startsWith(EUREKA_PREFIX) === true && !native.startsWith(prefixOf(application));
}

function prefixOf(application: string): string {
  return `${EUREKA_PREFIX}[${JSON.stringify(application.toUpperCase())},`;
}
