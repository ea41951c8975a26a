import { InvalidArgumentError } from "commander";
import type { Metadata } from "../../shared/core/instance.ts";

/** Collects the `key=value` pairs of a repeatable option. A value may contain equals signs. */
export function collectPair(text: string, former: Metadata = new Map()): Metadata {
  const equals = text.indexOf("=");
  if (equals <= 0) {
    throw new InvalidArgumentError(`Write it as key=value, for example version=v2.`);
  }
  const key = text.slice(0, equals);
  const value = text.slice(equals + 1);
  const other = former.get(key);
  if (other !== undefined && other !== value) {
    throw new InvalidArgumentError(`${key} has two values: ${key}=${other} and ${text}.`);
  }
  return new Map([...former, [key, value]]);
}

export function hasAllLabels(metadata: Metadata, pairs: Metadata): boolean {
  return [...pairs].every(([key, value]) => metadata.get(key) === value);
}

/** Formats metadata as `version=v2,zone=a`, sorted by key. */
export function formatPairs(metadata: Metadata): string {
  return [...metadata]
    .map(([key, value]) => `${key}=${value}`)
    .sort()
    .join(",");
}
