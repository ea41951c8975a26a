import { h } from "preact";
import { instanceHref, type ViewAddress, viewHref } from "../model/address.ts";
import { describeEvent, isEventOf, isProblemEvent } from "../model/events.ts";
import { formatCount } from "../model/format-stats.ts";
import { type MeshEvent, shortServiceName } from "../model/mesh.ts";
import { searchFor } from "../model/search.ts";
import { formatMoment } from "../model/time-windows.ts";
import { changeQuery } from "../navigation.ts";
import { usePolled } from "../polled.ts";
import { SearchField, StatusIcon, Table } from "./parts.ts";

const REFRESH_MS = 2_000;

/** The number of events that the server retains. */
const ALL = 1_000;

const TROUBLE = "trouble";

const TITLES = [["Time"], ["Event"], ["Service"], ["Instance"], ["Address"], ["Cause"]] as const;

export function EventsView({ query }: { query: ViewAddress["query"] }) {
  const { q: search = "", only = "", service = "", instance = "" } = query;
  const scope = [shortServiceName(service), instance].filter(Boolean).join(" / ");
  const { answer, problem } = usePolled("events", REFRESH_MS, `count=${ALL}`);
  const matches = searchFor(search);
  const shown = answer?.filter((event) => {
    const { word, cause } = describeEvent(event);
    return (
      isEventOf(event, { service, instance }) &&
      matches(word, subjectOf(event), event.instance, event.address, cause) &&
      (only !== TROUBLE || isProblemEvent(event))
    );
  });
  return [
    h("div", { class: "bar" }, [
      h("h1", {}, "Events"),
      answer && shown && h("p", { class: "summary" }, extentOf(shown.length, answer.length)),
      h("div", { class: "filters" }, [
        scope !== "" &&
          h("label", { class: "check" }, [
            h("input", {
              type: "checkbox",
              checked: true,
              onChange: () => changeQuery({ service: "", instance: "" }),
            }),
            `Only ${scope}`,
          ]),
        h("label", { class: "check" }, [
          h("input", {
            type: "checkbox",
            checked: only === TROUBLE,
            onChange: () => changeQuery({ only: only === TROUBLE ? "" : TROUBLE }),
          }),
          "Only problems",
        ]),
        h(SearchField, {
          id: "search",
          label: "Search",
          value: search,
          onChange: (q) => changeQuery({ q }),
        }),
      ]),
    ]),
    problem?.status === 403 &&
      h("p", { class: "quiet" }, `You do not have permission to list events: ${problem.message}`),
    shown?.length === 0 &&
      h(
        "p",
        { class: "quiet" },
        answer?.length === 0 ? "No events yet." : "No event matches the filter.",
      ),
    shown !== undefined &&
      shown.length > 0 &&
      h(
        Table,
        { label: "Events", titles: TITLES, kind: "events" },
        shown.map((event) => h(EventRow, { key: event.number, event })),
      ),
  ];
}

function extentOf(shown: number, all: number): string {
  const part = shown === all ? "" : `${shown} of `;
  return all < ALL
    ? `${part}${formatCount(all, "event")} since this replica started`
    : `${part}the latest ${formatCount(all, "event")}; the replica keeps no older events`;
}

function subjectOf({ kind, namespace, service }: MeshEvent): string {
  if (kind.startsWith("replica-")) return "control plane";
  if (service === "") return `all services${namespace && ` in ${namespace}`}`;
  return shortServiceName(`${namespace}/${service}`);
}

function EventRow({ event }: { event: MeshEvent }) {
  const { atMs, namespace, service, instance, address } = event;
  const { urgency, word, cause } = describeEvent(event);
  const dateTime = new Date(atMs).toISOString();
  return h("tr", {}, [
    h("td", { class: "time" }, h("time", { dateTime }, formatMoment(atMs))),
    h("td", { class: "state" }, [h(StatusIcon, { urgency }), word]),
    h(
      "td",
      {},
      service === ""
        ? subjectOf(event)
        : h("a", { href: viewHref(["services", namespace, service]) }, subjectOf(event)),
    ),
    h(
      "td",
      {},
      instance !== "" && service !== ""
        ? h("a", { href: instanceHref({ namespace, name: service }, instance) }, instance)
        : instance,
    ),
    h("td", { class: "quiet" }, address),
    h("td", { class: "cause" }, cause),
  ]);
}
