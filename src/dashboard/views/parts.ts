import { type ComponentChildren, h } from "preact";
import { NO_VALUE } from "../model/format-stats.ts";
import { RECENT_WINDOW } from "../model/time-windows.ts";
import type { DisplaySeverity } from "../model/trouble.ts";

/** Each urgency has its own shape, so that colour is not the only indicator. */
const ICONS = {
  error: "M8 1.5l7 13H1z",
  warning: "M8 1l7 7-7 7-7-7z",
  notice: "M3 3h10v10H3z",
  fine: "M8 3a5 5 0 110 10A5 5 0 018 3z",
};

/** Screen readers skip the icon, because the adjacent text has the same meaning. */
export function StatusIcon({ urgency }: { urgency: DisplaySeverity }) {
  return h(
    "svg",
    { class: `mark ${urgency}`, viewBox: "0 0 16 16", "aria-hidden": "true" },
    h("path", { d: ICONS[urgency] }),
  );
}

/** The heading of a section that shows current traffic, with the period that the figures cover. */
export function TrafficHeading({ title }: { title: string }) {
  return h("h2", {}, [
    title,
    " ",
    h("span", { class: "window" }, `traffic of the ${RECENT_WINDOW}`),
  ]);
}

type NumericCellProps = { children?: ComponentChildren; label: string; unit?: string };

/** Narrow screens hide the column titles and show `label` and `unit` instead. */
export function NumericCell({ children, label, unit = "" }: NumericCellProps) {
  const shownUnit = children === NO_VALUE ? "" : unit;
  return h("td", { class: "figure", "data-label": label, "data-unit": shownUnit }, children);
}

interface TableProps {
  readonly label: string;
  readonly titles?: readonly (readonly [title: string, isNumeric?: boolean])[];
  readonly heads?: ComponentChildren;
  readonly children?: ComponentChildren;
  readonly kind: string;
}

/** A table with its own horizontal scrollbar when the screen is too narrow. */
export function Table({ label, titles = [], heads, children, kind }: TableProps) {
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

interface SearchProps {
  readonly id: string;
  readonly label: string;
  readonly value: string;
  readonly onChange: (text: string) => void;
  readonly placeholder?: string;
  readonly onEnter?: () => void;
  readonly options?: readonly string[];
}

export function SearchField(props: SearchProps) {
  const { id, label, value, placeholder, onChange, onEnter, options } = props;
  return h("div", { class: "search" }, [
    h("label", { for: id }, label),
    h("input", {
      id,
      type: "search",
      value,
      placeholder,
      spellcheck: false,
      autocomplete: "off",
      list: options && `${id}-options`,
      onInput: ({ currentTarget }: { currentTarget: HTMLInputElement }) =>
        onChange(currentTarget.value),
      onKeyDown: ({ key }: KeyboardEvent) => {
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

/** Shows the commands and flags that a message has between backticks as code. */
export function withCode(message: string): ComponentChildren {
  return message.split(/`([^`]+)`/).map((part, i) => (i % 2 === 0 ? part : h("code", {}, part)));
}
