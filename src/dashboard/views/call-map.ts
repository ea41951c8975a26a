import { h } from "preact";
import { useState } from "preact/hooks";
import { viewHref } from "../model/address.ts";
import { formatActivity, summarizeConnections } from "../model/connections.ts";
import { formatFailures, formatRate, formatSuccess } from "../model/format-stats.ts";
import {
  type CallEdge,
  type CallGraph,
  EDGE_LABEL_SIZE,
  edgeKey,
  type GraphLayout,
  isGroup,
  NODE_SIZE,
  namespaceOf,
  nodeName,
  OTHER_CLIENTS,
  type Point,
} from "../model/graph.ts";
import { type ServiceOverview, serviceKey } from "../model/mesh.ts";
import {
  type ProblemSummary,
  summarizeGroupProblems,
  summarizeProblems,
} from "../model/trouble.ts";
import { useMapWindow } from "./map-window.ts";
import { textWidth, truncateText } from "./text-width.ts";

/** Above this number of edges, only failing edges have a text label, to keep the map readable. */
const MAX_LABELS = 30;

/** The space between a box's border and its text, in pixels. */
const PADDING = 12;

/** The width of the lock icon and the gap after it, in pixels. */
const LOCK_WIDTH = 13;

const ARROW_LENGTH = 8;

/** Must match the fonts in topology.css. */
const FONTS = { name: "600 14px", detail: "12px", label: "600 11px" };

interface CallMapProps {
  readonly services: readonly ServiceOverview[];
  readonly graph: CallGraph;
  readonly places: GraphLayout;
  readonly gateways: readonly string[];
  readonly focus: string;
}

/** Draws services as boxes and calls as lines. A line is wider for more requests, and dashed if requests fail. */
export function CallMap({ services, graph, places, gateways, focus }: CallMapProps) {
  const [isWhole, setIsWhole] = useState(false);
  const { width, height } = places;
  const { frame, scale } = useMapWindow(places, isWhole);
  const known = new Map(services.map((service) => [serviceKey(service), service]));
  const isLabelled = graph.edges.length <= MAX_LABELS;
  const size = { width: width * scale, height: height * scale };
  return h("div", { class: "map" }, [
    h(
      "div",
      { class: "scroll", ref: frame, tabIndex: 0, role: "region", "aria-label": "Service map" },
      h("svg", { viewBox: `0 0 ${width} ${height}`, ...size }, [
        ...graph.edges.map((edge) =>
          h(Line, { key: edgeKey(edge), edge, points: places.lines.get(edgeKey(edge)) }),
        ),
        // Labels are drawn after all lines, so that no line covers a label.
        ...graph.edges.map((edge) =>
          h(Label, {
            key: `label ${edgeKey(edge)}`,
            edge,
            place: places.labels.get(edgeKey(edge)),
            isLabelled,
          }),
        ),
        ...graph.keys.map((key) =>
          h(Node, {
            key,
            name: key,
            service: known.get(key),
            members: isGroup(key)
              ? services.filter((one) => one.namespace === namespaceOf(key))
              : [],
            place: places.nodes.get(key) ?? { x: 0, y: 0 },
            isGateway: gateways.includes(key) && !known.get(key)?.instances,
            isFocus: focus !== "" && key === focus,
          }),
        ),
      ]),
    ),
    h("div", { class: "legend" }, [
      h(
        "span",
        {},
        "Arrows point from callers to the services they call. Wider lines carry more requests.",
      ),
      h("span", { class: "key" }, [
        h(
          "svg",
          { viewBox: "0 0 24 6", class: "failing", "aria-hidden": "true" },
          h("path", { d: "M0 3h24" }),
        ),
        "1 % or more of requests fail",
      ]),
      graph.edges.some(({ isEncrypted }) => isEncrypted) &&
        h("span", { class: "key" }, [
          h(
            "svg",
            { viewBox: "0 0 10 12", class: "square", "aria-hidden": "true" },
            h(Lock, { x: 0, y: 0 }),
          ),
          "encrypted",
        ]),
      h(
        "button",
        { type: "button", "aria-pressed": isWhole, onClick: () => setIsWhole(!isWhole) },
        "Fit to width",
      ),
    ]),
  ]);
}

function Line({ edge, points = [] }: { edge: CallEdge; points: readonly Point[] | undefined }) {
  const [first, ...rest] = points;
  // A service that calls itself has no line; the table below lists it.
  if (first === undefined) return null;
  const width = 1 + Math.min(4, Math.log10(1 + edge.perSecond) * 1.5);
  const tip = rest.at(-1) ?? first;
  const base = { x: tip.x - Math.sign(tip.x - first.x) * ARROW_LENGTH, y: tip.y };
  const d = curve(first, [...rest.slice(0, -1), base]);
  const half = 3 + width / 2;
  return h("g", { class: isFailing(edge) ? "call failing" : "call" }, [
    h("title", {}, titleOf(edge)),
    h("path", { d, style: { strokeWidth: `${width.toFixed(1)}px` } }),
    h("polygon", {
      points: `${tip.x},${tip.y} ${base.x},${base.y - half} ${base.x},${base.y + half}`,
    }),
  ]);
}

type LabelProps = { edge: CallEdge; place: Point | undefined; isLabelled: boolean };

function Label({ edge, place, isLabelled }: LabelProps) {
  const figure = isFailing(edge) ? formatFailures(edge) : formatActivity(edge);
  const hasText = isLabelled || isFailing(edge);
  if (place === undefined || !(hasText || edge.isEncrypted)) return null;
  const lockWidth = edge.isEncrypted ? LOCK_WIDTH : 0;
  const text = hasText ? truncateText(figure, EDGE_LABEL_SIZE.width - lockWidth, FONTS.label) : "";
  const width = lockWidth + textWidth(text, FONTS.label);
  const x = place.x - width / 2;
  return h("g", { class: isFailing(edge) ? "call failing" : "call" }, [
    h("title", {}, titleOf(edge)),
    h("rect", {
      class: "plate",
      x: x - 2,
      y: place.y - EDGE_LABEL_SIZE.height / 2,
      width: width + 4,
      height: EDGE_LABEL_SIZE.height,
    }),
    edge.isEncrypted && h(Lock, { x, y: place.y - 7 }),
    hasText && h("text", { x: x + lockWidth, y: place.y + 4 }, text),
  ]);
}

function isFailing({ failedShare }: CallEdge): boolean {
  return failedShare >= 0.01;
}

function titleOf(edge: CallEdge): string {
  const connections = edge.connections ? `, ${summarizeConnections(edge.connections)}` : "";
  return `${nodeName(edge.from)} → ${nodeName(edge.to)}: ${formatRate(edge.perSecond)}/s, ${formatSuccess(edge)} % succeed${connections}${edge.isEncrypted ? ", encrypted" : ""}`;
}

/** A lock icon, 10 pixels wide and 12 high, with its top left corner at the given point. */
function Lock({ x, y }: Point) {
  return h("g", { class: "lock", transform: `translate(${x.toFixed(1)} ${y.toFixed(1)})` }, [
    h("rect", { x: 2.5, y: 0.75, width: 5, height: 8, rx: 2.5, class: "shackle" }),
    h("rect", { y: 5, width: 10, height: 7, rx: 1.5 }),
  ]);
}

/** Returns an SVG path through the points that is horizontal at each point. */
function curve(first: Point, rest: readonly Point[]): string {
  let from = first;
  const pieces = rest.map((to) => {
    const x = (from.x + to.x) / 2;
    const numbers = [x, from.y, x, to.y, to.x, to.y].map((value) => value.toFixed(1));
    from = to;
    return `C${numbers.join(" ")}`;
  });
  return `M${first.x.toFixed(1)} ${first.y.toFixed(1)}${pieces.join("")}`;
}

interface NodeProps {
  readonly name: string;
  readonly service: ServiceOverview | undefined;
  readonly members: readonly ServiceOverview[];
  readonly place: Point;
  readonly isGateway: boolean;
  readonly isFocus: boolean;
}

function Node({ name, service, members, place, isGateway, isFocus }: NodeProps) {
  const { width, height } = NODE_SIZE;
  const transform = `translate(${place.x - width / 2} ${place.y - height / 2})`;
  const trouble = isGroup(name)
    ? summarizeGroupProblems(members)
    : service && summarizeProblems(service);
  const title = nodeName(name);
  const detail = isGroup(name)
    ? (trouble?.text ?? "")
    : detailOf(name, service, trouble, isGateway);
  const room = width - 2 * PADDING;
  const [shownName, shownDetail] = [
    truncateText(title, room, FONTS.name),
    truncateText(detail, room, FONTS.detail),
  ];
  const box = [
    (shownName !== title || shownDetail !== detail) && h("title", {}, `${title}: ${detail}`),
    h("rect", { width, height, rx: isGateway ? 16 : 6 }),
    h("text", { x: PADDING, y: 17, class: "name" }, shownName),
    // The space separates the name from the detail for screen readers.
    " ",
    h("text", { x: PADDING, y: 33, class: "detail" }, shownDetail),
  ];
  const marks = [trouble?.urgency ?? "fine", isFocus && "focus", isGateway && "gateway"];
  const kind = ["node", ...marks.filter(Boolean)].join(" ");
  if (isGroup(name))
    return h(
      "a",
      { class: kind, transform, href: viewHref(["topology"], { namespace: namespaceOf(name) }) },
      box,
    );
  if (service === undefined)
    return h("g", { class: isGateway ? kind : `${kind} outside`, transform }, box);
  const href = isFocus
    ? viewHref(["services", ...name.split("/")])
    : viewHref(["topology"], { service: name });
  return h("a", { class: kind, transform, href }, box);
}

function detailOf(
  name: string,
  service: ServiceOverview | undefined,
  trouble: ProblemSummary | undefined,
  isGateway: boolean,
): string {
  if (name === OTHER_CLIENTS) return "unidentified callers";
  if (trouble?.urgency === "error" || trouble?.urgency === "warning") return trouble.text;
  if (isGateway) return "gateway";
  if (service === undefined) return "outbound calls only";
  if (service.externalEndpoints)
    return service.perSecond === undefined ? "external" : `external, ${formatActivity(service)}`;
  return service.perSecond === undefined ? "no inbound requests" : formatActivity(service);
}
