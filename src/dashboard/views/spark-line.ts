import { h } from "preact";
import { formatRate } from "../model/format-stats.ts";
import type { TrafficTrends } from "../model/mesh.ts";

const MINUTES = 60;

/** The width of one minute's bar, and the distance from the start of one bar to the next. */
const BAR = 1.4;
const STEP = 2;

/** The y coordinate of the bars' baseline. Minutes with failures are marked below the baseline. */
const GROUND = 18;
const HEIGHT = 22;

/** A minute is marked as failing if at least this share of its requests failed. */
const SOME_FAIL = 0.01;

/** Draws the last hour's request rate as one bar per minute, with the newest on the right. A gap breaks the baseline. */
export function SparkLine({ minutes = [] }: { minutes: TrafficTrends[string] | undefined }) {
  const shown = minutes.slice(-MINUTES);
  const most = Math.max(0, ...shown.map(([perSecond]) => perSecond ?? 0));
  const label = most === 0 ? "no requests" : `up to ${formatRate(most)} requests per second`;
  const x = (i: number) => (MINUTES - shown.length + i) * STEP;
  const bars = shown.map(([perSecond], i) => {
    const height = perSecond ? 1 + (perSecond / most) * (GROUND - 3) : 0;
    return `M${x(i)} ${GROUND}v${-height.toFixed(1)}h${BAR}v${height.toFixed(1)}z`;
  });
  const failures = shown.flatMap(([, failedShare], i) =>
    failedShare < SOME_FAIL ? [] : [`M${x(i)} ${GROUND + 2}h${BAR}v2h${-BAR}z`],
  );
  const gaps = shown.flatMap(([perSecond], i) => (perSecond === null ? `H${x(i)}m${STEP} 0` : []));
  return h(
    "svg",
    {
      class: "spark",
      viewBox: `0 0 ${MINUTES * STEP} ${HEIGHT}`,
      role: "img",
      "aria-label": label,
    },
    [
      h("path", { class: "ground", d: `M0 ${GROUND + 0.5}${gaps.join("")}H${MINUTES * STEP}` }),
      h("path", { class: "bars", d: bars.join("") }),
      h("path", { class: "failures", d: failures.join("") }),
    ],
  );
}
