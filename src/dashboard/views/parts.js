import { h } from "preact";
import { NONE } from "../model/format-stats.js";

/** Shapes differ, so that colours say nothing alone. */
const MARKS = {
  error: "M8 1.5l7 13H1z",
  warning: "M8 1l7 7-7 7-7-7z",
  notice: "M3 3h10v10H3z",
  fine: "M8 3a5 5 0 110 10A5 5 0 018 3z",
};

/**
 * How urgent something is; the words beside it say the same.
 * @param {{ urgency: import("../model/trouble.js").Urgency }} props
 */
export function Mark({ urgency }) {
  return h(
    "svg",
    { class: `mark ${urgency}`, viewBox: "0 0 16 16", "aria-hidden": "true" },
    h("path", { d: MARKS[urgency] }),
  );
}

/**
 * A figure, with its unit for narrow screens, where column titles are hidden.
 * @param {{ children?: import("preact").ComponentChildren, label: string, unit?: string }} props
 */
export function NumericCell({ children, label, unit = "" }) {
  const shownUnit = children === NONE ? "" : unit;
  return h("td", { class: "figure", "data-label": label, "data-unit": shownUnit }, children);
}

/**
 * A table that scrolls by itself when the screen is too narrow.
 * @param {{ label: string, titles?: readonly (readonly [title: string, isNumeric?: boolean])[], heads?: import("preact").ComponentChildren, children?: import("preact").ComponentChildren, kind: string }} props
 */
export function Table({ label, titles = [], heads, children, kind }) {
  const plain = titles.map(([title, isNumeric = false]) =>
    h("th", { key: title, scope: "col", class: isNumeric ? "figure" : "" }, title),
  );
  return h(
    "div",
    { class: "scroll", tabIndex: 0, role: "region", "aria-label": label },
    h("table", { class: kind }, [
      h("thead", {}, h("tr", {}, heads ?? plain)),
      h("tbody", {}, children),
    ]),
  );
}

/**
 * @param {{
 *   id: string,
 *   label: string,
 *   value: string,
 *   onChange: (text: string) => void,
 *   onEnter?: () => void,
 *   options?: readonly string[],
 * }} props
 */
export function Search({ id, label, value, onChange, onEnter, options }) {
  return h("div", { class: "search" }, [
    h("label", { for: id }, label),
    h("input", {
      id,
      type: "search",
      value,
      spellcheck: false,
      autocomplete: "off",
      list: options && `${id}-options`,
      onInput: (/** @type {{ currentTarget: HTMLInputElement }} */ { currentTarget }) =>
        onChange(currentTarget.value),
      onKeyDown: (/** @type {KeyboardEvent} */ { key }) => {
        if (key === "Enter") onEnter?.();
      },
    }),
    options &&
      h(
        "datalist",
        { id: `${id}-options` },
        options.map((option) => h("option", { key: option, value: option })),
      ),
  ]);
}

/** Changes the address without a new entry in the browser's history. @param {string} address */
export function replaceAddress(address) {
  history.replaceState(null, "", address);
  dispatchEvent(new HashChangeEvent("hashchange"));
}
