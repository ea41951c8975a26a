import { h } from "preact";
import { useCallback, useEffect, useMemo, useState } from "preact/hooks";
import { type ViewAddress, viewHref } from "../model/address.ts";
import {
  allWithRequestStats,
  type ServerStatusPage,
  type ServiceOverview,
  withAlarms,
  withGateways,
} from "../model/mesh.ts";
import { shortIdentity } from "../model/token.ts";
import { focusContent, useAddress, ViewQuery } from "../navigation.ts";
import { type StaleData, StaleReports, usePolled } from "../polled.ts";
import { hasToken, storeToken } from "../server.ts";
import { AgentsView } from "./agents-view.ts";
import { type AlarmReport, AlarmsBanner, AlarmsView } from "./alarms-view.ts";
import { CheckView } from "./check-view.ts";
import { EventsView } from "./events-view.ts";
import { Notices } from "./notices.ts";
import { ProblemBanner } from "./problem.ts";
import { ServiceView } from "./service-view.ts";
import { ServicesView } from "./services-view.ts";
import { TapView } from "./tap-view.ts";
import { TokenForm } from "./token-form.ts";
import { TopologyView } from "./topology-view.ts";

/** The polling interval for statistics, which are averages over the last ten seconds. */
const STATS_MS = 2_000;
const STATUS_MS = 5_000;

const NO_GATEWAYS: readonly string[] = [];

const VIEWS = [
  ["services", "Services"],
  ["topology", "Topology"],
  ["events", "Events"],
  ["agents", "Agents"],
  ["alarms", "Alarms"],
  ["check", "Check"],
] as const;

/** The dashboard's root component. It remounts the page when the user enters a new token. */
export function App() {
  const [tokens, setTokens] = useState(0);
  const tokenGiven = (token: string) => {
    storeToken(token);
    setTokens(tokens + 1);
  };
  const [stale, setStale] = useState<readonly StaleData[]>([]);
  const report = useCallback((one: StaleData) => {
    setStale((all) => [...all, one]);
    return () => setStale((all) => all.filter((other) => other !== one));
  }, []);
  const [oldest] = stale.toSorted((a, b) => a.atMs - b.atMs);
  return h(
    StaleReports.Provider,
    { value: report },
    h(Page, { key: tokens, stale: oldest, tokenGiven }),
  );
}

type PageProps = { stale: StaleData | undefined; tokenGiven: (token: string) => void };

function Page({ stale, tokenGiven }: PageProps) {
  const address = useAddress();
  const traffic = usePolled("traffic", STATS_MS, "imports&configured");
  const status = usePolled("status", STATUS_MS).answer;
  const [view = "", , name, , instance] = address.path;
  const title = `${stale ? "(out of date) " : ""}${instance ?? name ?? view} – Weir`;
  useEffect(() => {
    document.title = title;
  }, [title]);
  const report = usePolled("alarms", STATUS_MS).answer;
  const gateways = usePolled("gateways", STATUS_MS).answer?.gateways ?? NO_GATEWAYS;
  const listed = traffic.answer?.services;
  const services = useMemo(
    () => listed && withGateways(withAlarms(allWithRequestStats(listed), report), gateways),
    [listed, report, gateways],
  );
  const problem = traffic.problem ?? stale?.problem;
  const signOut = () => tokenGiven("");
  const needsToken = problem?.status === 401;
  return h(ViewQuery.Provider, { value: address.query }, [
    h("a", { class: "skip", href: "#content", onClick: skipToContent }, "Skip to content"),
    h(Header, { view, status, signOut: hasToken() && !needsToken ? signOut : undefined }),
    h(
      "main",
      { id: "content", tabIndex: -1 },
      needsToken
        ? h(TokenForm, { refusal: problem.message, tokenGiven })
        : [
            problem && h(ProblemBanner, { problem, staleSinceMs: stale?.atMs, signOut }),
            h(Content, { address, services, gateways, report, status, isStale: !!stale }),
            !services && !problem && h("p", { class: "quiet" }, "Loading…"),
          ],
    ),
  ]);
}

interface ContentProps extends Omit<ViewProps, "services" | "server" | "isUnsure"> {
  readonly isStale: boolean;
  readonly services: ViewProps["services"] | undefined;
  readonly status: ServerStatusPage | undefined;
}

function Content({ services, status, isStale, ...props }: ContentProps) {
  const { address, report } = props;
  const isUnsure = isStale || status?.isCutOff === true || status?.isSettled === false;
  return h("div", { class: isStale ? "stale" : "" }, [
    status && h(Notices, { status }),
    report && address.path[0] !== "alarms" && h(AlarmsBanner, { alarms: report.alarms }),
    services && h(View, { ...props, services, isUnsure, server: grpcAddress(status) }),
  ]);
}

interface ViewProps {
  readonly address: ViewAddress;
  readonly services: readonly ServiceOverview[];
  readonly gateways: readonly string[];
  readonly report: AlarmReport | undefined;
  readonly server: string;
  /** Whether the data is old, or may be incomplete. */
  readonly isUnsure: boolean;
}

function View({ address, services, gateways, report, server, isUnsure }: ViewProps) {
  const { path, query } = address;
  const [view, namespace = "", name = "", part, id] = path;
  if (view === "topology") {
    const { service: focus = "", namespace = "", group = "" } = query;
    return h(TopologyView, { services, gateways, focus, namespace, group });
  }
  if (view === "alarms") return h(AlarmsView, { report });
  if (view === "check") return h(CheckView, {});
  if (view === "agents") return h(AgentsView, { search: query["q"] ?? "" });
  if (view === "events") return h(EventsView, { query });
  if (name === "") return h(ServicesView, { services, report, isUnsure, search: query["q"] ?? "" });
  if (part === "requests")
    return h(TapView, { key: `${namespace}/${name}`, namespace, name, query });
  const period = query["period"] === "hour" ? "hour" : "minutes";
  const instance = part === "instances" ? id : undefined;
  return h(ServiceView, {
    key: path.join("/"),
    namespace,
    name,
    instance,
    period,
    services,
    server,
  });
}

interface HeaderProps {
  readonly view: string;
  readonly status: ServerStatusPage | undefined;
  readonly signOut: (() => void) | undefined;
}

function Header({ view, status, signOut }: HeaderProps) {
  const links = VIEWS.map(([name, title]) =>
    h("a", { href: viewHref([name]), "aria-current": name === view ? "page" : undefined }, title),
  );
  return h("header", { class: "top" }, [
    h("a", { class: "brand", href: "#/", "aria-label": "Weir: all services" }, "Weir"),
    h("nav", { "aria-label": "Views" }, links),
    h("p", { class: "replica" }, status && `${status.replicaId} · ${status.softwareVersion}`),
    signOut &&
      h("p", { class: "account" }, [
        status?.caller && h("span", {}, shortIdentity(status.caller)),
        h("button", { type: "button", onClick: signOut }, "Sign out"),
      ]),
  ]);
}

/** Focuses the content without following the link, because the URL fragment selects the view. */
function skipToContent(event: Event): void {
  event.preventDefault();
  focusContent();
}

function grpcAddress(status: ServerStatusPage | undefined): string {
  return status?.listeners.find(({ name }) => name === "grpc")?.address ?? "";
}
