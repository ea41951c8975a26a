import { h } from "preact";
import { useContext } from "preact/hooks";
import type { InstanceReport } from "../../shared/core/status-report.ts";
import { instanceHref } from "../model/address.ts";
import {
  format4xxShare,
  formatCount,
  formatLatency,
  formatSeconds,
  formatSuccess,
  NO_VALUE,
} from "../model/format-stats.ts";
import { type InstanceStats, instanceAddress, instanceStateLabel } from "../model/instances.ts";
import { arrangeLabels } from "../model/labels.ts";
import { type InstancePageRow, instanceStats, type ServiceTraffic } from "../model/mesh.ts";
import { instanceProblems } from "../model/reported.ts";
import { searchFor } from "../model/search.ts";
import { compareNames, successShare } from "../model/sorting.ts";
import { byUrgency, type StateLabel } from "../model/trouble.ts";
import { changeQuery, ViewQuery } from "../navigation.ts";
import { RateCell } from "./connections-table.ts";
import { NumericCell, SearchField, StatusIcon, TrafficHeading } from "./parts.ts";
import { type SortableColumn, sortableTable } from "./sortable-table.ts";

/** About one screen. The instances with problems come first, and a search finds the others. */
const MAX_ROWS = 20;

interface Row extends Omit<StateLabel, "why"> {
  readonly instance: InstancePageRow;
  readonly stats: InstanceStats;
  readonly reasons: readonly string[];
  readonly check: InstanceReport["healthCheck"];
}

const COLUMNS: readonly SortableColumn<Row>[] = [
  ["Instance", false, ({ instance }) => instance.id],
  ["State", false, ({ word }) => word],
  ["Requests/s", true, ({ stats }) => stats.perSecond],
  ["Success %", true, ({ stats }) => successShare(stats)],
  ["4xx %", true, ({ stats }) => stats.refusedShare],
  ["p99 ms", true, ({ stats }) => stats.p99Ms],
  ["In flight", true, ({ stats }) => stats.inFlight],
  ["Weight", true, ({ instance }) => instance.effective.weight],
  ["Lease", true, ({ instance }) => instance.leaseRemainingMs],
  ["Metadata", false, ({ instance }) => arrangeLabels(instance).open.join() || undefined],
  ["Actions"],
];

export type OpenDialog = (verb: keyof typeof VERBS | "weight", instance: InstancePageRow) => void;

interface InstancesTableProps {
  readonly instances: readonly InstancePageRow[];
  readonly endpoints: ServiceTraffic["endpoints"];
  readonly reports: readonly InstanceReport[];
  readonly ask: OpenDialog;
}

type InstancesSectionProps = Omit<InstancesTableProps, "instances"> & {
  readonly count: number;
  /** `undefined` until the list has arrived. */
  readonly instances: InstancesTableProps["instances"] | undefined;
  readonly problem: string | undefined;
};

/** Lists a service's instances, with a search. */
export function InstancesSection({ count, instances, problem, ...props }: InstancesSectionProps) {
  const { q: search = "" } = useContext(ViewQuery);
  const note = problem === undefined ? "Loading…" : `Cannot list the instances: ${problem}`;
  return h("section", { class: "operations" }, [
    h("div", { class: "bar" }, [
      h(TrafficHeading, { title: formatCount(count, "instance") }),
      h(SearchField, {
        id: "search",
        label: "Search instances",
        placeholder: "id, address, state or label",
        value: search,
        onChange: (q) => changeQuery({ q }),
      }),
    ]),
    instances === undefined
      ? h("p", { class: "quiet" }, note)
      : h(InstancesTable, { ...props, instances, search }),
  ]);
}

export function InstancesTable(props: InstancesTableProps & { search?: string }) {
  const { instances, endpoints, reports, ask, search = "" } = props;
  if (instances.length === 0) {
    return h(
      "p",
      { class: "quiet" },
      "The service has no instances. Requests fail with 503 until an instance registers.",
    );
  }
  const stats = new Map(endpoints.map((one) => [one.id, instanceStats(one)]));
  const reported = new Map(reports.map((one) => [`${one.instanceId} ${one.registrationId}`, one]));
  const matches = searchFor(search);
  const rows = instances
    .map((one) => rowOf(one, stats.get(one.id), reported.get(`${one.id} ${one.registrationId}`)))
    .filter(({ instance, word }) => {
      const { open, collapsed } = arrangeLabels(instance);
      return matches(instance.id, instanceAddress(instance), word, ...open, ...collapsed);
    })
    .sort((a, b) => byUrgency(a, b) || compareNames(a.instance.id, b.instance.id));
  if (rows.length === 0) return h("p", { class: "quiet" }, `No instance matches “${search}”.`);
  return sortableTable({
    label: "Instances",
    columns: COLUMNS,
    kind: "instances",
    rows,
    limit: MAX_ROWS,
    row: (row) => h(InstanceRow, { key: row.instance.id, ...row, ask }),
  });
}

function rowOf(instance: InstancePageRow, stats: InstanceStats = {}, report?: InstanceReport): Row {
  const { urgency, word, why } = instanceStateLabel(instance, stats);
  const causes = (report ? instanceProblems(report) : []).map(({ cause }) => cause);
  const check = report?.healthCheck;
  const isExplained = instance.state === "unhealthy" && check?.isPassing === false;
  return {
    instance,
    stats,
    check,
    word,
    urgency: urgency === "fine" && causes.length > 0 ? "warning" : urgency,
    reasons: why === "" || isExplained ? causes : [why, ...causes],
  };
}

function InstanceRow({
  instance,
  stats,
  urgency,
  word,
  reasons,
  check,
  ask,
}: Row & { ask: OpenDialog }) {
  const { namespace, service: name, id, state, effective, priority, leaseRemainingMs } = instance;
  const toggle = state === "draining" ? "undrain" : "drain";
  return h("tr", {}, [
    h("th", { scope: "row" }, [
      h("a", { href: instanceHref({ namespace, name }, id) }, id),
      " ",
      priority !== 0 && [h(BackupBadge, { priority }), " "],
      h("span", { class: "address" }, instanceAddress(instance)),
    ]),
    h("td", { class: "state", title: check?.target && `${check.target}: ${check.result}` }, [
      h(StatusIcon, { urgency }),
      word,
      reasons.map((reason) => [" ", h("span", { class: "why" }, reason)]),
    ]),
    h(RateCell, { row: stats }),
    h(NumericCell, { label: "Success", unit: " %" }, formatSuccess(stats)),
    h(NumericCell, { label: "4xx", unit: " %" }, format4xxShare(stats)),
    h(NumericCell, { label: "p99", unit: " ms" }, formatLatency(stats.p99Ms)),
    h(
      NumericCell,
      { label: "In flight" },
      stats.inFlight === undefined ? NO_VALUE : stats.inFlight.toFixed(1),
    ),
    h(NumericCell, { label: "Weight" }, [
      h(
        "button",
        {
          type: "button",
          class: "weight",
          title: effective.why,
          "aria-label": `Weight ${effective.weight} of ${id}: change`,
          onClick: () => ask("weight", instance),
        },
        `${effective.weight}`,
      ),
    ]),
    h(NumericCell, { label: "Lease" }, formatSeconds(leaseRemainingMs)),
    h("td", { class: "labels" }, h(Labels, { instance })),
    h("td", { class: "actions" }, [
      h(Action, { verb: toggle, instance, ask }),
      h(Action, { verb: "evict", instance, ask }),
    ]),
  ]);
}

function BackupBadge({ priority }: { priority: number }) {
  const title = `Priority ${priority}: callers prefer instances with a lower priority number.`;
  return h("span", { class: "backup", title }, priority === 1 ? "Backup" : `Backup ${priority}`);
}

function Labels({ instance }: { instance: InstancePageRow }) {
  const { open, collapsed } = arrangeLabels(instance);
  const item = (label: string) => h("code", { key: label }, label);
  const summary = formatCount(collapsed.length, open.length > 0 ? "more label" : "label");
  return [
    open.map(item),
    collapsed.length > 0 && h("details", {}, [h("summary", {}, summary), collapsed.map(item)]),
  ];
}

const VERBS = { drain: "Drain", undrain: "Undrain", evict: "Evict" };

type ActionProps = { verb: keyof typeof VERBS; instance: InstancePageRow; ask: OpenDialog };

function Action({ verb, instance, ask }: ActionProps) {
  const label = `${VERBS[verb]} ${instance.id}`;
  return h(
    "button",
    { type: "button", "aria-label": label, onClick: () => ask(verb, instance) },
    VERBS[verb],
  );
}
