import { h } from "preact";
import { useEffect, useRef } from "preact/hooks";
import uPlot from "uplot";

const HEIGHT = 170;

/** Lines are drawn across gaps of up to this many pixels, about five seconds in a two-minute chart. */
const SHORT_GAP = 24;

/** A fixed width that fits `10,000`, so that stacked charts are aligned. */
const AXIS_WIDTH = 56;

/** `colour` is the name of a CSS custom property in page.css. */
type Line = {
  readonly label: string;
  readonly colour: string;
  readonly dash?: number[];
  readonly fill?: boolean;
};

interface ChartProps {
  readonly title: string;
  readonly lines: readonly Line[];
  /** The first column has ascending times in seconds. Each further column has the values of one line. */
  readonly columns: readonly (readonly (number | null)[])[];
  /** The length of the time axis, even if the values cover a shorter period. */
  readonly spanSeconds: number;
  /** The period that one point covers, such as `10 s`. */
  readonly step: string;
  readonly format: (value: number | null | undefined) => string;
  readonly unit: string;
  /** Set if a missing value is unknown, so that no line may cross it. */
  readonly showsEveryGap?: boolean;
}

/** Draws a chart, with its latest values as text for screen readers. */
export function TrafficChart(props: ChartProps) {
  const { title, lines, columns, unit, format } = props;
  const place = useRef<HTMLDivElement>(null);
  const chart = useRef<uPlot | undefined>(undefined);
  const latest = useRef(props);
  latest.current = props;

  useEffect(() => {
    const element = place.current;
    if (element === null) return;
    const theme = matchMedia("(prefers-color-scheme: dark)");
    const draw = () => {
      chart.current?.destroy();
      chart.current = newChart(element, latest);
    };
    draw();
    theme.addEventListener("change", draw);
    const resized = new ResizeObserver(() => {
      chart.current?.setSize({ width: element.clientWidth, height: HEIGHT });
    });
    resized.observe(element);
    return () => {
      resized.disconnect();
      theme.removeEventListener("change", draw);
      chart.current?.destroy();
    };
  }, []);

  useEffect(() => chart.current?.setData(dataOf(columns)), [columns]);

  const present = lines.map(({ label }, i) => `${label} ${format(columns[i + 1]?.at(-1))}`);
  return h("figure", { class: "chart" }, [
    h("figcaption", {}, [
      h("span", { class: "title" }, [title, h("span", { class: "unit" }, unit)]),
      h("span", { class: "key" }, `last ${props.step}:`),
      ...lines.map(({ label, colour, dash }, i) =>
        h("span", { key: label, class: "key" }, [
          h(
            "svg",
            { viewBox: "0 0 20 6", class: colour, "aria-hidden": "true" },
            h("path", { d: "M0 3h20", "stroke-dasharray": dash?.join(" ") }),
          ),
          label,
          h("span", { class: "value" }, format(columns[i + 1]?.at(-1))),
        ]),
      ),
    ]),
    h("div", {
      class: "canvas",
      ref: place,
      role: "img",
      "aria-label": `${title}, ${unit}: ${present.join(", ")}`,
    }),
  ]);
}

function dataOf(columns: ChartProps["columns"]): uPlot.AlignedData {
  return columns as unknown as uPlot.AlignedData;
}

function newChart(element: HTMLElement, latest: { readonly current: ChartProps }): uPlot {
  const { lines, columns, showsEveryGap } = latest.current;
  const style = getComputedStyle(element);
  const colour = (name: string) => style.getPropertyValue(`--${name}`).trim();
  const axis = {
    stroke: colour("muted"),
    font: `12px ${style.fontFamily}`,
    grid: { stroke: colour("line"), width: 1 },
    ticks: { stroke: colour("line"), width: 1 },
  };
  return new uPlot(
    {
      width: element.clientWidth,
      height: HEIGHT,
      // The right padding fits half of the last time label.
      padding: [8, 28, 0, 0],
      legend: { show: false },
      cursor: { sync: { key: "traffic" }, drag: { x: false, y: false }, points: { size: 6 } },
      scales: {
        x: { range: () => timesOf(latest.current) },
        // The axis starts at 0, so that a line's height is proportional to its value.
        y: { range: (_chart, _least, most) => [0, Math.max(most * 1.1, 1)] },
      },
      axes: [
        {
          ...axis,
          space: 70,
          size: 32,
          values: (_chart, splits) => splits.map((time) => timeOf(time, latest.current)),
        },
        {
          ...axis,
          size: AXIS_WIDTH,
          values: (_chart, splits) => splits.map((value) => value.toLocaleString("en-US")),
        },
      ],
      series: [
        {},
        ...lines.map(({ label, colour: name, dash, fill }) => ({
          label,
          stroke: colour(name),
          width: 1.5,
          points: { show: true, size: 3, filter: lonePoints },
          ...(!showsEveryGap && { gaps: longGaps }),
          ...(dash && { dash }),
          ...(fill && { fill: `${colour(name)}22` }),
        })),
      ],
      plugins: [tooltip(latest)],
    },
    dataOf(columns),
    element,
  );
}

/** Returns the indexes of values that have a gap on both sides. They need a dot, because no line reaches them. */
function lonePoints({ data }: uPlot, series: number): number[] {
  const values = data[series] ?? [];
  const isEmpty = (i: number) => typeof values[i] !== "number";
  return Array.from(values.keys()).filter((i) => !isEmpty(i) && isEmpty(i - 1) && isEmpty(i + 1));
}

/** Ignores short gaps, so that a service with few requests still has a continuous line. */
function longGaps(
  _chart: uPlot,
  _series: number,
  _first: number,
  _last: number,
  gaps: uPlot.Series.Gaps,
) {
  return gaps.filter(([from, to]) => to - from > SHORT_GAP * devicePixelRatio);
}

function timesOf({ columns, spanSeconds }: ChartProps): [number, number] {
  const end = columns[0]?.at(-1) ?? Date.now() / 1_000;
  return [end - spanSeconds, end];
}

function timeOf(seconds: number, { spanSeconds }: ChartProps): string {
  return spanSeconds > 600 ? clock(seconds).slice(0, 5) : clock(seconds);
}

/** Formats a Unix time in seconds as the local time of day. */
function clock(seconds: number): string {
  return new Date(seconds * 1_000).toLocaleTimeString("en-GB");
}

function tooltip(latest: { readonly current: ChartProps }): uPlot.Plugin {
  const box = document.createElement("div");
  box.className = "tooltip";
  box.hidden = true;
  return {
    hooks: {
      init: (chart) => void chart.over.append(box),
      setCursor(chart) {
        const { idx, left = 0 } = chart.cursor;
        const { columns, lines, format, unit } = latest.current;
        const seconds = columns[0]?.[idx ?? -1];
        box.hidden = left < 0 || seconds === undefined || seconds === null;
        if (box.hidden) return;
        const values = lines.map(
          ({ label }, i) => `${label} ${format(columns[i + 1]?.[idx ?? -1])}`,
        );
        const time = clock(seconds ?? 0);
        box.textContent = `${time}  ${values.join("  ")} ${unit}`;
        const isRight = left > chart.over.clientWidth / 2;
        box.style.left = isRight ? "" : `${left + 8}px`;
        box.style.right = isRight ? `${chart.over.clientWidth - left + 8}px` : "";
      },
    },
  };
}
