import type { Metadata } from "../../shared/core/instance.ts";
import type { Labels } from "./route-spec.ts";

/** Selects the instances that have `labels` and match none of the label sets in `without`. */
export interface LabelSubset {
  readonly labels: Labels;
  readonly without: readonly Labels[];
  /** Further instances that are left out. */
  readonly except?: readonly LabelSubset[] | undefined;
  /** Whether draining instances serve while the subset has no others. Their drains then wait for a replacement in it. */
  readonly keepsDraining?: boolean;
}

export function hasLabels(metadata: Metadata, labels: Labels): boolean {
  return Object.entries(labels).every(([key, value]) => (metadata.get(key) ?? "") === value);
}

/** @param subset `undefined` for all instances */
export function isInSubset(metadata: Metadata, subset: LabelSubset | undefined): boolean {
  if (subset === undefined) return true;
  const { labels, without, except } = subset;
  if (except?.some((other) => isInSubset(metadata, other))) return false;
  return hasLabels(metadata, labels) && !without.some((other) => hasLabels(metadata, other));
}

const intersections = new WeakMap<LabelSubset, WeakMap<LabelSubset, LabelSubset>>();

/** Selects the instances that are in both subsets. The same arguments give the same object, and so the same balancer. */
export function narrowSubset(subset: LabelSubset | undefined, limit: LabelSubset): LabelSubset {
  if (subset === undefined) return limit;
  const known = intersections.getOrInsertComputed(limit, () => new WeakMap());
  return known.getOrInsertComputed(subset, () => ({
    ...subset,
    except: [...(subset.except ?? []), { labels: {}, without: [], except: [limit] }],
  }));
}

/** Formats labels as `track=canary,version=v2`, sorted by key. */
export function labelsText(labels: Labels): string {
  return Object.keys(labels)
    .sort()
    .map((key) => `${key}=${labels[key]}`)
    .join(",");
}

export function haveCommonKey(a: Labels, b: Labels): boolean {
  return Object.keys(a).some((key) => Object.hasOwn(b, key));
}

/** Whether every instance that `labels` selects is also selected by `wider`. */
export function includesLabels(labels: Labels, wider: Labels): boolean {
  return Object.entries(wider).every(([key, value]) => labels[key] === value);
}
