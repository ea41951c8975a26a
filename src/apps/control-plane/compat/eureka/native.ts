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
} {
  if (!native?.startsWith(EUREKA_PREFIX)) return { dirtyMs: 0 };
  const [, dirtyMs, overflow] = JSON.parse(native.slice(EUREKA_PREFIX.length));
  return { dirtyMs, overflow };
}

export function isOfOtherApplication(native: string | undefined, application: string): boolean {
  return native?.startsWith(EUREKA_PREFIX) === true && !native.startsWith(prefixOf(application));
}

function prefixOf(application: string): string {
  return `${EUREKA_PREFIX}[${JSON.stringify(application.toUpperCase())},`;
}
