import type { Metadata } from "../model/instance.ts";
import type { Labels } from "./route-spec.ts";

/** The instances that have `labels`, and none of the sets in `without`. */
export interface LabelSubset {
  readonly labels: Labels;
  readonly without: readonly Labels[];
}

export function hasLabels(metadata: Metadata, labels: Labels): boolean {
  return Object.entries(labels).every(([key, value]) => (metadata.get(key) ?? "") === value);
}

/** @param subset `undefined` for all instances */
export function isInSubset(metadata: Metadata, subset: LabelSubset | undefined): boolean {
  if (subset === undefined) return true;
  const { labels, without } = subset;
  return hasLabels(metadata, labels) && !without.some((other) => hasLabels(metadata, other));
}

/** `track=canary,version=v2`, in the order of the keys. */
export function labelsText(labels: Labels): string {
  return Object.keys(labels)
    .sort()
    .map((key) => `${key}=${labels[key]}`)
    .join(",");
}

export function sharesKey(a: Labels, b: Labels): boolean {
  return Object.keys(a).some((key) => Object.hasOwn(b, key));
}
