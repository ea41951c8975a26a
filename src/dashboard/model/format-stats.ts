import type { Service, Stats } from "./mesh.ts";

/** Stands where there is no figure, so that columns stay aligned. */
export const NONE = "–";

const whole = new Intl.NumberFormat("en-US", { maximumFractionDigits: 0 });

/** Three digits at least, and never a jump in width from one refresh to the next. */
function short(value: number): string {
  if (value >= 100) return whole.format(value);
  if (value >= 10) return value.toFixed(1);
  return value.toFixed(2);
}

/** Requests a second. */
export function rate(perSecond: number | undefined): string {
  if (perSecond === undefined) return NONE;
  return perSecond === 0 ? "0" : short(perSecond);
}

/** How many requests succeed, in percent. Cut, not rounded: 100 means that none failed. */
export function success({ perSecond = 0, failedShare = 0 }: Partial<Stats>): string {
  if (perSecond === 0) return NONE;
  if (failedShare === 0) return "100";
  // Shares have four digits: without this, 1 - 0.05 is 94.99 %.
  return (Math.floor((1 - failedShare) * 10_000 + 1e-6) / 100).toFixed(2);
}

/** How many requests fail, in words: rounded up, so that few are not none. */
export function failures(
  { failedShare = 0 }: { readonly failedShare?: number },
  verb = "fail",
): string {
  const percent = failedShare * 100;
  const text = percent >= 10 ? percent.toFixed(0) : (Math.ceil(percent * 10) / 10).toFixed(1);
  return `${text} % ${verb}`;
}

/** Milliseconds. */
export function latency(ms: number | null | undefined): string {
  if (ms === null || ms === undefined) return NONE;
  return ms >= 10 ? whole.format(ms) : ms.toFixed(1);
}

export function seconds(ms: number): string {
  return `${whole.format(Math.max(0, ms) / 1_000)} s`;
}

export function counted(count: number, one: string, many = `${one}s`): string {
  return `${whole.format(count)} ${count === 1 ? one : many}`;
}

/** How many responses have a 4xx status, in percent. */
export function refused({ perSecond = 0, refusedShare = 0 }: Partial<Stats>): string {
  if (perSecond === 0) return NONE;
  return refusedShare === 0 ? "0" : short(refusedShare * 100);
}

/** The shares of all status classes, in words. */
export function statusClasses({
  perSecond = 0,
  failedShare = 0,
  refusedShare = 0,
  requests,
}: Service): string[] {
  if (perSecond === 0) return [];
  const { refusedShare: byMesh = 0, abandonedShare = 0 } = requests ?? {};
  return [
    `2xx and 3xx: ${percent(1 - failedShare - refusedShare)}`,
    `4xx: ${percent(refusedShare)}`,
    `5xx or no response: ${percent(failedShare - byMesh - abandonedShare)}`,
    ...(byMesh > 0 ? [`refused by the mesh: ${percent(byMesh)}`] : []),
    ...(abandonedShare > 0 ? [`abandoned: ${percent(abandonedShare)}`] : []),
  ];
}

/** Shares have four digits, so less than this is a rounding error. */
export function percent(share: number): string {
  return `${share < 0.000_05 ? "0" : short(share * 100)} %`;
}
