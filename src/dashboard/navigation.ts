import { createContext } from "preact";
import { useEffect, useState } from "preact/hooks";
import { parseViewAddress, type ViewAddress, viewHref } from "./model/address.ts";

/** The query of the current address. It holds each search, filter and order, so that a link or a reload keeps them. */
export const ViewQuery = createContext<ViewAddress["query"]>({});

/** Changes query parameters without adding an entry to the browser's history. An empty value removes its parameter. */
export function changeQuery(change: Readonly<Record<string, string>>): void {
  const { path, query } = parseViewAddress(location.hash);
  history.replaceState(history.state, "", viewHref(path, { ...query, ...change }));
  dispatchEvent(new HashChangeEvent("hashchange"));
}

/** Follows the URL fragment, and sets the scroll position and the focus as a browser does for separate pages. */
export function useAddress(): ViewAddress {
  const [address, setAddress] = useState(() => parseViewAddress(location.hash));
  useEffect(() => {
    // The browser would restore the position before the view's data has arrived.
    history.scrollRestoration = "manual";
    let place = address.path.join("/");
    let entry = entryId();
    let stopKeeping = keepPageScroll(entry, 0);
    const changed = () => {
      const next = parseViewAddress(location.hash);
      const isSamePlace = next.path.join("/") === place;
      place = next.path.join("/");
      setAddress(next);
      if (entryId() === entry) return;
      entry = entryId();
      stopKeeping();
      stopKeeping = keepPageScroll(entry, isSamePlace ? scrollY : 0);
      if (!isSamePlace) focusContent();
    };
    addEventListener("hashchange", changed);
    return () => {
      removeEventListener("hashchange", changed);
      stopKeeping();
    };
  }, []);
  return address;
}

export function focusContent(): void {
  document.getElementById("content")?.focus({ preventScroll: true });
}

/** Identifies the current entry of the browser's history, also after a reload. */
export function entryId(): string {
  if (typeof history.state !== "string") history.replaceState(`weir-${Math.random()}`, "");
  return history.state;
}

/**
 * Scrolls to the position that the entry had, or else to `initial`, and then records the user's scrolling. The view's
 * sections arrive one after another, so the position is applied again until the user acts.
 */
function keepPageScroll(entry: string, initial: number): () => void {
  const wanted = Number(sessionStorage.getItem(entry) ?? initial);
  const root = document.documentElement;
  let applied: { readonly top: number; readonly height: number } | undefined;
  const apply = () => {
    scrollTo(0, wanted);
    applied = { top: scrollY, height: root.scrollHeight };
  };
  const growth = new ResizeObserver(apply);
  const release = () => {
    growth.disconnect();
    applied = undefined;
  };
  const scrolled = () => {
    if (applied?.height === root.scrollHeight && applied.top !== scrollY) release();
    if (applied === undefined && history.state === entry)
      sessionStorage.setItem(entry, String(scrollY));
  };
  const ended = new AbortController();
  const { signal } = ended;
  addEventListener("scroll", scrolled, { signal });
  for (const action of ["pointerdown", "keydown", "wheel"])
    addEventListener(action, release, { signal, passive: true });
  growth.observe(document.body);
  apply();
  return () => {
    release();
    ended.abort();
  };
}
