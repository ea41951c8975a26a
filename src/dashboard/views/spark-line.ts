import { h } from "preact";
import { rate } from "../model/format-stats.ts";
import type { Trends } from "../model/mesh.ts";

const MINUTES = 60;

/** Of a minute, and of the space between two. */
const BAR = 1.4;
const STEP = 2;

/** Where bars stand; minutes with failures are marked below. */
const GROUND = 18;
const HEIGHT = 22;

/** From here on, a minute is marked. */
const SOME_FAIL = 0.01;

/** The minutes of the last hour as bars, the newest to the right. */
export function SparkLine({ minutes = [] }: { minutes: Trends[string] | undefined }) {
  const shown = minutes.slice(-MINUTES);
  const most = Math.max(0, ...shown.map(([perSecond]) => perSecond));
  const label = most === 0 ? "no requests" : `up to ${rate(most)} requests per second`;
  const x = (i: number) => (MINUTES - shown.length + i) * STEP;
  const bars = shown.map(([perSecond], i) => {
    const height = perSecond === 0 ? 0 : 1 + (perSecond / most) * (GROUND - 3);
    return `M${x(i)} ${GROUND}v${-height.toFixed(1)}h${BAR}v${height.toFixed(1)}z`;
  });
  const failures = shown.flatMap(([, failedShare], i) =>
    failedShare < SOME_FAIL ? [] : [`M${x(i)} ${GROUND + 2}h${BAR}v2h${-BAR}z`],
  );
  return h(
    "svg",
    {
      class: "spark",
      viewBox: `0 0 ${MINUTES * STEP} ${HEIGHT}`,
      role: "img",
      "aria-label": label,
    },
    [
      h("path", { class: "ground", d: `M0 ${GROUND + 0.5}h${MINUTES * STEP}` }),
      h("path", { class: "bars", d: bars.join("") }),
      h("path", { class: "failures", d: failures.join("") }),
    ],
  );
}
