import { Fragment, h } from "preact";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { addressOf, readAddress } from "../model/address.js";
import { allAsSeen, withAlarms } from "../model/mesh.js";
import { usePolled } from "../polled.js";
import { keepToken } from "../server.js";
import { AgentsView } from "./agents-view.js";
import { AlarmsBanner, AlarmsView } from "./alarms-view.js";
import { CheckView } from "./check-view.js";
import { EventsView } from "./events-view.js";
import { Notices } from "./notices.js";
import { Problem } from "./problem.js";
import { ServiceView } from "./service-view.js";
import { ServicesView } from "./services-view.js";
import { TapView } from "./tap-view.js";
import { TopologyView } from "./topology-view.js";

/** Figures are means of the last ten seconds. */
const STATS_MS = 2_000;
const STATUS_MS = 5_000;

const VIEWS = /** @type {const} */ ([
  ["services", "Services"],
  ["topology", "Topology"],
  ["events", "Events"],
  ["agents", "Agents"],
  ["alarms", "Alarms"],
  ["check", "Check"],
]);

/** The whole page. Another token starts it anew. */
export function App() {
  const [tokens, setTokens] = useState(0);
  /** @param {string} token */
  const tokenGiven = (token) => {
    keepToken(token);
    setTokens(tokens + 1);
  };
  return h(Page, { key: tokens, tokenGiven });
}

/** @param {{ tokenGiven: (token: string) => void }} props */
function Page({ tokenGiven }) {
  const address = useAddress();
  const traffic = usePolled("traffic", STATS_MS);
  const status = usePolled("status", STATUS_MS).answer;
  const [view = "services"] = address.path;
  const report = usePolled("alarms", STATUS_MS).answer;
  const listed = traffic.answer?.services;
  const services = useMemo(
    () => listed && withAlarms(allAsSeen(listed), report?.alarms ?? []),
    [listed, report],
  );
  return h(Fragment, {}, [
    h("a", { class: "skip", href: "#content", onClick: skipToContent }, "Skip to content"),
    h(Header, { view, status }),
    h("main", { id: "content", tabIndex: -1 }, [
      h(Problem, { problem: traffic.problem, hasAnswer: services !== undefined, tokenGiven }),
      status && h(Notices, { status }),
      report && view !== "alarms" && h(AlarmsBanner, { alarms: report.alarms }),
      services && h(View, { address, services, report, server: grpcAddress(status) }),
      !services && !traffic.problem && h("p", { class: "quiet" }, "Loading…"),
    ]),
  ]);
}

/** @param {{ address: import("../model/address.js").Address, services: readonly import("../model/mesh.js").Service[], report: import("./alarms-view.js").Report | undefined, server: string }} props */
function View({ address, services, report, server }) {
  const { path, query } = address;
  const [view, namespace = "", name = "", part] = path;
  if (view === "topology") {
    const { service: focus = "", namespace = "", group = "" } = query;
    return h(TopologyView, { services, focus, namespace, group });
  }
  if (view === "alarms") return h(AlarmsView, { report });
  if (view === "check") return h(CheckView, {});
  if (view === "agents") return h(AgentsView, {});
  if (view === "events") return h(EventsView, { query });
  if (name === "") return h(ServicesView, { services, search: query["q"] ?? "" });
  if (part === "requests")
    return h(TapView, { key: `${namespace}/${name}`, namespace, name, query });
  const period = query["period"] === "hour" ? "hour" : "minutes";
  return h(ServiceView, { key: `${namespace}/${name}`, namespace, name, period, services, server });
}

/** @param {{ view: string, status: import("../model/mesh.js").Status | undefined }} props */
function Header({ view, status }) {
  const links = VIEWS.map(([name, title]) =>
    h("a", { href: addressOf([name]), "aria-current": name === view ? "page" : undefined }, title),
  );
  return h("header", { class: "top" }, [
    h("a", { class: "brand", href: "#/", "aria-label": "Weir: all services" }, "Weir"),
    h("nav", { "aria-label": "Views" }, links),
    h("p", { class: "replica" }, status && `${status.replicaId} · ${status.softwareVersion}`),
  ]);
}

function useAddress() {
  const [address, setAddress] = useState(() => readAddress(location.hash));
  useEffect(() => {
    const changed = () => setAddress(readAddress(location.hash));
    addEventListener("hashchange", changed);
    return () => removeEventListener("hashchange", changed);
  }, []);
  const place = address.path.join("/");
  const former = useRef(place);
  useEffect(() => {
    const [view = "services", , name] = address.path;
    document.title = `${name ?? view} – Weir`;
    if (former.current === place) return;
    former.current = place;
    // As when a browser loads another page.
    scrollTo(0, 0);
    focusContent();
  }, [place]);
  return address;
}

function focusContent() {
  document.getElementById("content")?.focus({ preventScroll: true });
}

/** Without changing the address, which names the view. @param {Event} event */
function skipToContent(event) {
  event.preventDefault();
  focusContent();
}

/** @param {import("../model/mesh.js").Status | undefined} status */
function grpcAddress(status) {
  return status?.listeners.find(({ name }) => name === "grpc")?.address ?? "";
}
