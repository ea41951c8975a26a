import type { KubernetesKind } from "../../../../shared/kubernetes/core/object.ts";
import type { ContainerResources, Quantities } from "./pod.ts";

export const LIMIT_RANGE_KIND: KubernetesKind = {
  apiVersion: "v1",
  kind: "LimitRange",
  plural: "limitranges",
};

export interface LimitRange {
  readonly metadata: { readonly namespace?: string | undefined };
  readonly spec?: { readonly limits?: readonly Bounds[] | null };
}

interface Bounds {
  readonly type?: string;
  readonly min?: Quantities;
  readonly max?: Quantities;
  readonly default?: Quantities;
  readonly maxLimitRequestRatio?: Quantities;
}

const UNITS = {
  cpu: { size: 1e-3, suffix: "m" },
  memory: { size: 2 ** 20, suffix: "Mi" },
} as const;

/** Source: k8s.io/apimachinery, pkg/api/resource. @returns NaN if the quantity is invalid */
export function parseQuantity(quantity: string | number | undefined): number {
  const [, digits, prefix = "", binary] = /^(.+?)(?:([mkKMGTPE])(i)?)?$/.exec(`${quantity}`) ?? [];
  if (prefix === "m") return Number(digits) / 1_000;
  const power = prefix === "" ? 0 : "KMGTPE".indexOf(prefix.toUpperCase()) + 1;
  return Number(digits) * (binary ? 1_024 : 1_000) ** power;
}

export function clampToLimitRanges(
  wanted: ContainerResources,
  ranges: readonly LimitRange[],
): ContainerResources {
  const all = ranges.flatMap(({ spec }) => spec?.limits ?? []);
  const bounds = all.filter(({ type }) => type === "Container");
  const [requests, limits] = [{ ...wanted.requests }, { ...wanted.limits }];
  for (const name of ["cpu", "memory"] as const) {
    if (bounds.length === 0 || requests[name] === undefined) continue;
    const { size, suffix } = UNITS[name];
    const inUnits = (amount: number): number => Math.round((amount / size) * 1e3) / 1e3;
    const amounts = (key: Exclude<keyof Bounds, "type">): number[] =>
      bounds.map((one) => parseQuantity(one[key]?.[name])).filter((amount) => amount > 0);
    const least = Math.ceil(inUnits(Math.max(0, ...amounts("min"))));
    const most = Math.floor(inUnits(Math.min(...amounts("max"))));
    const own = limits[name] === undefined ? amounts("default")[0] : parseQuantity(limits[name]);
    const limit = Math.min(most, Math.max(least, Math.floor(inUnits(own ?? Infinity))));
    const forRatio = limit / Math.min(...amounts("maxLimitRequestRatio")) || 0;
    const request = Math.ceil(Math.max(least, inUnits(parseQuantity(requests[name])), forRatio));
    if (!Number.isFinite(request)) continue;
    requests[name] = `${Math.min(request, limit)}${suffix}`;
    if (Number.isFinite(limit)) limits[name] = `${limit}${suffix}`;
  }
  return wanted.requests ? { requests, limits } : wanted;
}
