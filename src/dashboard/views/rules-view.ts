import { h } from "preact";
import { describeMatches, describeRate } from "../model/conditions.ts";
import type { AdminPageBodies } from "../model/mesh.ts";
import { usePolled } from "../polled.ts";
import { Table } from "./parts.ts";

const REFRESH_MS = 5_000;

/** About one or two screens of rows. */
const MAX_ROWS = 50;

type Page = AdminPageBodies["rules?"];
type Row = readonly [name: string, conditions: readonly string[], effect: readonly string[]];

/** Shows the rules and guards of a service's Route, and the service's limits. */
export function RulesSection({ query }: { query: string }) {
  const {
    rules = [],
    guards = [],
    limits = {},
  } = usePolled("rules?", REFRESH_MS, query).answer ?? {};
  return [
    h(RulesTable, { title: "Route rules", effect: "Destination", rows: rules.map(ruleRow) }),
    h(RulesTable, { title: "Guards", effect: "Checks", rows: guards.map(guardRow) }),
    h(RulesTable, { title: "Limits", effect: "Limit", rows: limitRows(limits) }),
  ];
}

function ruleRow(
  { name, matches, backends, fallbacks = [], settings }: Page["rules"][number],
  _index: number,
  all: Page["rules"],
): Row {
  const destinations = backends.map(
    (one) => `${Number((100 * one.share).toFixed(2))} % to ${one.name}`,
  );
  const conditions =
    matches === undefined && all.length > 1 ? ["any other request"] : describeMatches(matches);
  return [
    name,
    conditions,
    [
      ...destinations,
      ...fallbacks.map((one) => `falls back to ${one}`),
      ...(settings.length === 0 ? [] : [`with ${settings.join(", ")}`]),
    ],
  ];
}

function guardRow({ name, matches, except = [], checks }: Page["guards"][number]): Row {
  const exceptions = except.map((match) => `unless ${describeMatches([match])}`);
  return [name, [...describeMatches(matches), ...exceptions], [checks.join(", ")]];
}

function limitRows({ rates = [], concurrency }: Page["limits"]): Row[] {
  const rows = rates.map(
    (rate): Row => [rate.name, describeMatches(rate.matches), [describeRate(rate)]],
  );
  if (concurrency === undefined) return rows;
  const { max, queue = max, wait } = concurrency;
  const text = `${max} requests at once on each port of an instance, and ${queue} more may wait${wait === undefined ? "" : ` for ${wait}`}`;
  return [["(concurrency)", describeMatches(), [text]], ...rows];
}

function RulesTable({
  title,
  effect,
  rows,
}: {
  title: string;
  effect: string;
  rows: readonly Row[];
}) {
  if (rows.length === 0) return null;
  const cell = (lines: readonly string[], column: number) =>
    h(
      "td",
      { "data-label": column === 0 ? "Applies to" : effect },
      lines.map((line) => h("div", {}, line)),
    );
  return h("section", { class: "routes" }, [
    h("h2", {}, title),
    h(
      Table,
      { label: title, titles: [["Name"], ["Applies to"], [effect]], kind: "rules" },
      rows
        .slice(0, MAX_ROWS)
        .map(([name, ...cells]) =>
          h("tr", { key: name }, [h("th", { scope: "row" }, name), ...cells.map(cell)]),
        ),
    ),
    rows.length > MAX_ROWS &&
      h(
        "p",
        { class: "quiet" },
        `Further rows that only weir get shows: ${rows.length - MAX_ROWS}.`,
      ),
  ]);
}
