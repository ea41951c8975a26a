import { h } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { addressOf } from "../model/address.js";
import { activity, connectionSummary } from "../model/connections.js";
import { failures, rate, success } from "../model/format-stats.js";
import { edgeKey, isGroup, LABEL, NODE, nameOf, namespaceOf, OTHERS } from "../model/graph.js";
import { keyOf } from "../model/mesh.js";
import { groupTrouble, troubleOf } from "../model/trouble.js";
import { fitted, widthOf } from "./text-width.js";

/** More labels than these cannot be taken in; then only calls that fail have one. */
const MAX_LABELS = 30;

/** Between a box and its text. */
const PADDING = 12;

/** A lock and the gap after it. */
const LOCK_WIDTH = 13;

/** As in topology.css. */
const FONTS = { name: "600 14px", detail: "12px", label: "600 11px" };

/**
 * @typedef {import("../model/graph.js").Edge} Edge
 * @typedef {{ readonly x: number, readonly y: number }} Point
 */

/**
 * Services as boxes, calls as lines from left to right: wider when there are more, dashed when some fail.
 * @param {{
 *   services: readonly import("../model/mesh.js").Service[],
 *   graph: import("../model/graph.js").CallGraph,
 *   places: import("../model/graph.js").Placed,
 *   gateways: readonly string[],
 *   focus: string,
 * }} props
 */
export function CallMap({ services, graph, places, gateways, focus }) {
  const [isWhole, setIsWhole] = useState(false);
  const { width, height } = places;
  const window = useRef(/** @type {HTMLDivElement | null} */ (null));
  useEffect(() => showFirst(window.current, places), [places]);
  const known = new Map(services.map((service) => [keyOf(service), service]));
  const isLabelled = graph.edges.length <= MAX_LABELS;
  const size = isWhole ? { width: "100%" } : { width, height };
  return h("div", { class: "map" }, [
    h(
      "div",
      { class: "scroll", ref: window, tabIndex: 0, role: "region", "aria-label": "Service map" },
      h("svg", { viewBox: `0 0 ${width} ${height}`, ...size }, [
        ...graph.edges.map((edge) =>
          h(Line, { key: edgeKey(edge), edge, points: places.lines.get(edgeKey(edge)) }),
        ),
        // After all lines, so that none is drawn across a label.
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
        "Lines run from callers to the services they call. Wider lines carry more requests.",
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

/**
 * Begins where calls do: at the leftmost service.
 * @param {HTMLElement | null} window
 * @param {import("../model/graph.js").Placed} places
 */
function showFirst(window, { nodes }) {
  const [first] = [...nodes.values()].sort((a, b) => a.x - b.x || a.y - b.y);
  if (window !== null && first !== undefined) window.scrollTop = first.y - window.clientHeight / 2;
}

/** @param {{ edge: Edge, points: readonly Point[] | undefined }} props */
function Line({ edge, points = [] }) {
  const [first, ...rest] = points;
  // A service that calls itself has no line; the table below lists it.
  if (first === undefined) return null;
  const width = 1 + Math.min(4, Math.log10(1 + edge.perSecond) * 1.5);
  return h("g", { class: isFailing(edge) ? "call failing" : "call" }, [
    h("title", {}, titleOf(edge)),
    h("path", { d: curve(first, rest), style: { strokeWidth: `${width.toFixed(1)}px` } }),
  ]);
}

/** @param {{ edge: Edge, place: Point | undefined, isLabelled: boolean }} props */
function Label({ edge, place, isLabelled }) {
  const figure = isFailing(edge) ? failures(edge) : activity(edge);
  const hasText = isLabelled || isFailing(edge);
  if (place === undefined || !(hasText || edge.isEncrypted)) return null;
  const lockWidth = edge.isEncrypted ? LOCK_WIDTH : 0;
  const text = hasText ? fitted(figure, LABEL.width - lockWidth, FONTS.label) : "";
  const width = lockWidth + widthOf(text, FONTS.label);
  const x = place.x - width / 2;
  return h("g", { class: isFailing(edge) ? "call failing" : "call" }, [
    h("title", {}, titleOf(edge)),
    h("rect", {
      class: "plate",
      x: x - 2,
      y: place.y - LABEL.height / 2,
      width: width + 4,
      height: LABEL.height,
    }),
    edge.isEncrypted && h(Lock, { x, y: place.y - 7 }),
    hasText && h("text", { x: x + lockWidth, y: place.y + 4 }, text),
  ]);
}

/** @param {Edge} edge */
function isFailing({ failedShare }) {
  return failedShare >= 0.01;
}

/** @param {Edge} edge */
function titleOf(edge) {
  const connections = edge.connections ? `, ${connectionSummary(edge.connections)}` : "";
  return `${nameOf(edge.from)} → ${nameOf(edge.to)}: ${rate(edge.perSecond)}/s, ${success(edge)} % succeed${connections}${edge.isEncrypted ? ", encrypted" : ""}`;
}

/** 10 wide and 12 high. @param {Point} corner */
function Lock({ x, y }) {
  return h("g", { class: "lock", transform: `translate(${x.toFixed(1)} ${y.toFixed(1)})` }, [
    h("rect", { x: 2.5, y: 0.75, width: 5, height: 8, rx: 2.5, class: "shackle" }),
    h("rect", { y: 5, width: 10, height: 7, rx: 1.5 }),
  ]);
}

/** Horizontal at each of the points. @param {Point} first @param {readonly Point[]} rest */
function curve(first, rest) {
  let from = first;
  const pieces = rest.map((to) => {
    const x = (from.x + to.x) / 2;
    const numbers = [x, from.y, x, to.y, to.x, to.y].map((value) => value.toFixed(1));
    from = to;
    return `C${numbers.join(" ")}`;
  });
  return `M${first.x.toFixed(1)} ${first.y.toFixed(1)}${pieces.join("")}`;
}

/** @param {{ name: string, service: import("../model/mesh.js").Service | undefined, members: readonly import("../model/mesh.js").Service[], place: Point, isGateway: boolean, isFocus: boolean }} props */
function Node({ name, service, members, place, isGateway, isFocus }) {
  const { width, height } = NODE;
  const transform = `translate(${place.x - width / 2} ${place.y - height / 2})`;
  const trouble = isGroup(name) ? groupTrouble(members) : service && troubleOf(service);
  const title = nameOf(name);
  const about = isGroup(name) ? (trouble?.text ?? "") : detailOf(name, service, trouble);
  const detail = isGateway ? "gateway" : about;
  const room = width - 2 * PADDING;
  const [shownName, shownDetail] = [
    fitted(title, room, FONTS.name),
    fitted(detail, room, FONTS.detail),
  ];
  const box = [
    (shownName !== title || shownDetail !== detail) && h("title", {}, `${title}: ${detail}`),
    h("rect", { width, height, rx: isGateway ? 16 : 6 }),
    h("text", { x: PADDING, y: 17, class: "name" }, shownName),
    // Keeps the two apart for screen readers.
    " ",
    h("text", { x: PADDING, y: 33, class: "detail" }, shownDetail),
  ];
  const kind = `node ${trouble?.urgency ?? "fine"}${isFocus ? " focus" : ""}`;
  if (isGroup(name))
    return h(
      "a",
      { class: kind, transform, href: addressOf(["topology"], { namespace: namespaceOf(name) }) },
      box,
    );
  if (isGateway) return h("g", { class: "node gateway", transform }, box);
  if (service === undefined) return h("g", { class: `${kind} outside`, transform }, box);
  const href = isFocus
    ? addressOf(["services", ...name.split("/")])
    : addressOf(["topology"], { service: name });
  return h("a", { class: kind, transform, href }, box);
}

/**
 * @param {string} name
 * @param {import("../model/mesh.js").Service | undefined} service
 * @param {import("../model/trouble.js").Trouble | undefined} trouble
 */
function detailOf(name, service, trouble) {
  if (name === OTHERS) return "unidentified callers";
  if (service === undefined) return "outbound calls only";
  if (trouble?.urgency === "error" || trouble?.urgency === "warning") return trouble.text;
  return service.perSecond === undefined ? "no inbound requests" : activity(service);
}
