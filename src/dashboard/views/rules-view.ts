import { h } from "preact";
import type { DEFAULT_RULE } from "../../routing/core/route-spec.ts";
import { accessNotes, describeAllowedRequests, describeCallers } from "../model/access.ts";
import { describeMatches, describeRate, hostsOf } from "../model/conditions.ts";
import { abbreviate } from "../model/format-stats.ts";
import type { AdminPageBodies } from "../model/mesh.ts";
import { usePolled } from "../polled.ts";
import { Table } from "./parts.ts";

const REFRESH_MS = 5_000;

/** About one or two screens of rows. */
const MAX_ROWS = 50;

/** The rule for requests that match no other rule. A Route cannot use its name. */
const IMPLICIT_RULE: typeof DEFAULT_RULE = "default";

type Page = AdminPageBodies["rules?"];
type Row = readonly [name: string, conditions: readonly string[], effect: readonly string[]];

/** Shows the rules and guards of a service's Route, and the service's limits and access rules. */
export function RulesSection({ query, isGateway = false }: { query: string; isGateway?: boolean }) {
  const {
    rules = [],
    guards = [],
    limits = {},
    access = { unguardedCount: 0, bypasses: [], bypassCount: 0, firewalledCount: 0 },
  } = usePolled("rules?", REFRESH_MS, query).answer ?? {};
  const hosts = hostsOf(rules);
  return [
    h(RulesTable, {
      title: "Route rules",
      effect: "Destination",
      rows: rules.map((rule) => ruleRow(rule, rules.length, isGateway)),
      notes: hosts.length === 0 ? [] : [`Hosts: ${abbreviate(hosts)}`],
    }),
    h(RulesTable, { title: "Guards", effect: "Checks", rows: guards.map(guardRow) }),
    h(RulesTable, { title: "Limits", effect: "Limit", rows: limitRows(limits) }),
    h(RulesTable, {
      title: "Access rules",
      effect: "Allows",
      rows: (access.allow ?? []).map(
        (rule, i): Row => [
          `rule ${i + 1}`,
          [describeCallers(rule)],
          [describeAllowedRequests(rule)],
        ],
      ),
      notes: accessNotes(access),
    }),
  ];
}

function ruleRow(
  { name, matches, backends, fallbacks = [], settings }: Page["rules"][number],
  ruleCount: number,
  isGateway: boolean,
): Row {
  const destinations = backends.map(
    (one) => `${Number((100 * one.share).toFixed(2))} % to ${one.name}`,
  );
  const conditions =
    matches === undefined && ruleCount > 1 ? ["any other request"] : describeMatches(matches);
  if (isGateway && name === IMPLICIT_RULE && fallbacks.length === 0)
    return [name, conditions, ["none: a gateway responds with 404"]];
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
  notes = [],
}: {
  title: string;
  effect: string;
  rows: readonly Row[];
  notes?: readonly string[];
}) {
  if (rows.length + notes.length === 0) return null;
  const cell = (lines: readonly string[], column: number) =>
    h(
      "td",
      { "data-label": column === 0 ? "Applies to" : effect },
      lines.map((line) => h("div", {}, line)),
    );
  return h("section", { class: "routes" }, [
    h("h2", {}, title),
    notes.map((note) => h("p", { key: note, class: "quiet" }, note)),
    rows.length > 0 &&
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
