import { h } from "preact";
import { viewHref } from "../model/address.ts";
import { sortedAlarms } from "../model/alarms.ts";
import { formatCount } from "../model/format-stats.ts";
import type { AdminPageBodies } from "../model/mesh.ts";
import { formatMoment } from "../model/time-windows.ts";
import { FindingItem } from "./check-view.ts";

export type AlarmReport = AdminPageBodies["alarms"];

export function AlarmsView({ report }: { report: AlarmReport | undefined }) {
  const title = h("div", { class: "bar" }, h("h1", {}, "Alarms"));
  if (report === undefined)
    return [title, h("p", { class: "quiet" }, "The list of alarms is not available.")];
  const alarms = sortedAlarms(report.alarms);
  const items = alarms.map(({ rule: id, startedAtMs, what, causedBy: _, ...alarm }) => {
    const finding = {
      ...alarm,
      id,
      what: `${what} The problem began at ${formatMoment(startedAtMs)}.`,
    };
    return h(FindingItem, { key: `${id} ${alarm.subject}`, finding });
  });
  return [
    title,
    alarms.length === 0 ? h("p", {}, "No alarm is firing.") : h("ul", { class: "findings" }, items),
    h("section", { class: "channels" }, [
      h("h2", {}, "Notifications"),
      h(
        "ul",
        {},
        channelLines(report).map((line) => h("li", {}, line)),
      ),
    ]),
  ];
}

function channelLines({ channels, isSending }: AlarmReport): string[] {
  if (channels.length === 0)
    return [
      "No notification channel is configured. Add a channel to the file that you pass to weir server --alarms.",
    ];
  if (!isSending) return ["Another replica sends the notifications."];
  return channels.map(({ name, sentCount, failedCount, problem }) => {
    const last = problem === "" ? "" : `; the last attempt failed: ${problem}`;
    return `${name}: ${sentCount} sent, ${failedCount} failed${last}`;
  });
}

/** Shows the firing alarms above every other view, so that no view looks healthy during an alarm. */
export function AlarmsBanner({ alarms }: { alarms: AlarmReport["alarms"] }) {
  const [first] = sortedAlarms(alarms);
  if (first === undefined) return null;
  const hasError = alarms.some(({ severity }) => severity === "error");
  return h("section", { class: `banner ${hasError ? "error" : "warning"}` }, [
    h(
      "h2",
      {},
      h("a", { href: viewHref(["alarms"]) }, `${formatCount(alarms.length, "alarm")} firing`),
    ),
    h("p", {}, `${first.subject}: ${first.what}`),
  ]);
}
