import type { RefObject } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { GraphLayout, Point } from "../model/graph.ts";
import { entryId } from "../navigation.ts";

/** A map shrinks to fit the window only while its text stays readable. A wider map scrolls. */
const MIN_SCALE = 0.7;

/** A node, and its distance from the top left corner of the window. */
type Anchor = Point & { readonly key: string };

/**
 * Scales the map, and keeps the node in the middle of the window at its place: when a new call changes the layout, and
 * when the user returns to the view.
 */
export function useMapWindow(
  places: GraphLayout,
  isWhole: boolean,
): { readonly frame: RefObject<HTMLDivElement | null>; readonly scale: number } {
  const frame = useRef<HTMLDivElement>(null);
  const [room, setRoom] = useState(places.width);
  useLayoutEffect(() => {
    const element = frame.current;
    if (element === null) return;
    const resized = new ResizeObserver(() => setRoom(element.clientWidth));
    resized.observe(element);
    return () => resized.disconnect();
  }, []);
  const fitting = Math.min(1, room / places.width);
  const scale = isWhole || fitting >= MIN_SCALE ? fitting : 1;
  const [storageKey] = useState(() => `${entryId()} ${location.hash}`);
  useLayoutEffect(() => {
    const element = frame.current;
    if (element === null) return;
    const saved: Anchor | null = JSON.parse(sessionStorage.getItem(storageKey) ?? "null");
    scrollToAnchor(element, places, scale, saved);
    const save = () =>
      sessionStorage.setItem(storageKey, JSON.stringify(anchorOf(element, places, scale) ?? null));
    save();
    element.addEventListener("scroll", save);
    return () => element.removeEventListener("scroll", save);
  }, [places, scale]);
  return { frame, scale };
}

/** Without a known anchor, shows the leftmost service, where the call chains start. */
function scrollToAnchor(
  element: HTMLElement,
  { nodes }: GraphLayout,
  scale: number,
  anchor: Anchor | null,
): void {
  const node = anchor && nodes.get(anchor.key);
  const [first] = [...nodes.values()].sort((a, b) => a.x - b.x || a.y - b.y);
  if (node) element.scrollTo(node.x * scale - anchor.x, node.y * scale - anchor.y);
  else if (first) element.scrollTo(0, first.y * scale - element.clientHeight / 2);
}

function anchorOf(element: HTMLElement, { nodes }: GraphLayout, scale: number): Anchor | undefined {
  const { scrollLeft, scrollTop, clientWidth, clientHeight } = element;
  const distance = ({ x, y }: Point) => Math.hypot(x - clientWidth / 2, y - clientHeight / 2);
  return Array.from(nodes, ([key, { x, y }]) => ({
    key,
    x: x * scale - scrollLeft,
    y: y * scale - scrollTop,
  })).sort((a, b) => distance(a) - distance(b))[0];
}
