/** Turns the verdicts into progress lines, figures and shortfalls. */
import { buildRunOutcome, type RunOutcome } from "../../../e2e/harness/scale.ts";
import type { Call } from "./caller.ts";
import type { ServiceVerdict, Verdict } from "./judge.ts";
import type { Side } from "./manifests.ts";
import type { WaysOutcome } from "./ways-in.ts";

/** The number of calls that a shortfall quotes. The nodes' files have the others. */
const QUOTED_CALLS = 3;

const timeOf = (ms: number): string => new Date(ms).toISOString().slice(11, 23);

/** Returns a table of an operation, in which each pair of numbers is plain/injected. */
export function describeVerdict({ facts, services }: Verdict): string {
  const { name, startMs, settledMs, fault } = facts;
  const rows = services.map(({ service, plain, injected, bypassed, isWorse }) => {
    const pairs = (["calls", "failed", "lost"] as const).map((what) =>
      `${what} ${plain[what].length}/${injected[what].length}`.padEnd(18),
    );
    return `${" ".repeat(12)}${service.padEnd(10)}${pairs.join("")}bypassed ${bypassed.length}${isWorse ? "  WORSE" : ""}`;
  });
  const faultTimes =
    fault && `, fault ${[fault.startMs, fault.noticedMs, fault.endMs].map(timeOf).join(" to ")}`;
  return [
    `${name} (plain/injected), ${timeOf(startMs)} to ${timeOf(settledMs)}${faultTimes ?? ""}`,
    ...rows,
  ].join("\n");
}

export function summarise(
  nodes: number,
  verdicts: readonly Verdict[],
  waysIn: readonly WaysOutcome[],
  problems: readonly string[],
): RunOutcome {
  const services = verdicts.flatMap((verdict) => verdict.services);
  const total = (count: (one: ServiceVerdict) => number) =>
    services.reduce((sum, one) => sum + count(one), 0);
  const sideFigures = (side: Side) => ({
    [`requests_${side}`]: total((one) => one[side].calls.length),
    [`failed_${side}`]: total((one) => one[side].failed.length),
  });
  const openWays = waysIn.flatMap(({ bypassed }) => bypassed);
  const figures = {
    nodes,
    operations: verdicts.length,
    worse_than_plain: total(({ isWorse }) => Number(isWorse)),
    ways: waysIn.flatMap(({ ways }) => ways).length,
    bypassed: total(({ bypassed }) => bypassed.length) + openWays.length,
    reported_moves: total(({ reported }) => reported.length),
    ...sideFigures("plain"),
    ...sideFigures("injected"),
  };
  const shortfalls = verdicts.flatMap(({ facts, services, doubts }) =>
    [...doubts, ...services.flatMap(shortfallsOf)].map((line) => `${facts.name}: ${line}`),
  );
  const ofWays = [
    ...openWays.map((way) => `a refused caller got in by ${way}`),
    ...waysIn.flatMap((one) => one.problems),
  ].map((line) => `ways-in: ${line}`);
  return buildRunOutcome("kubernetes-nodes", figures, [...problems, ...shortfalls, ...ofWays]);
}

function shortfallsOf({ service, plain, injected, bypassed, isWorse }: ServiceVerdict): string[] {
  const worse = `${service} failed ${injected.failed.length} calls and misdirected ${injected.lost.length}, against ${plain.failed.length} and ${plain.lost.length} without Weir`;
  return [
    ...(isWorse ? [`${worse}${quote(injected.failed)}${quote(injected.lost)}`] : []),
    ...(bypassed.length > 0
      ? [`${bypassed.length} calls reached ${service} without mutual TLS${quote(bypassed)}`]
      : []),
  ];
}

function quote(calls: readonly Call[]): string {
  const lines = calls
    .slice(0, QUOTED_CALLS)
    .map(({ startMs, endMs, pod, node, request, isKeptAlive, answer, error }) => {
      const outcome = error ?? `${answer?.pod} on ${answer?.node}`;
      return `\n  ${timeOf(startMs)} ${pod} on ${node}: ${request} (${isKeptAlive ? "kept alive" : "new connection"}) after ${endMs - startMs} ms: ${outcome}`;
    });
  return lines.join("");
}
