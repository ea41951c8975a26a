import { h } from "preact";
import { useState } from "preact/hooks";
import { sortedBy } from "../model/sorting.js";
import { Table } from "./parts.js";

/**
 * @template Row
 * @typedef {readonly [title: string, isNumeric?: boolean, value?: (row: Row) => import("../model/sorting.js").SortValue]} Column
 */

/**
 * @template Row
 * @typedef {object} Props
 * @property {string} label
 * @property {string} kind
 * @property {readonly Column<Row>[]} columns
 * @property {readonly Row[]} rows in their default order
 * @property {(row: Row) => import("preact").ComponentChild} row
 */

/**
 * A click on a title sorts by its column, a second one reverses the order, and a third restores the default.
 * @template Row
 * @param {Props<Row>} props
 */
export function sortableTable(props) {
  return h(/** @type {import("preact").FunctionComponent<Props<Row>>} */ (SortableTable), props);
}

/** @template Row @param {Props<Row>} props */
function SortableTable({ label, kind, columns, rows, row }) {
  const [{ chosen, clicks }, setOrder] = useState({ chosen: "", clicks: 0 });
  const [, isNumeric = false, value] =
    (clicks > 0 && columns.find(([title]) => title === chosen)) || [];
  // The largest figure first, but names from A.
  const isDescending = isNumeric === (clicks === 1);
  const heads = columns.map(([title, isNumericColumn, sortsBy]) => {
    const direction = isDescending ? "descending" : "ascending";
    const onClick = () =>
      setOrder({ chosen: title, clicks: title === chosen ? (clicks + 1) % 3 : 1 });
    return h(
      "th",
      {
        key: title,
        scope: "col",
        class: isNumericColumn ? "figure" : "",
        "aria-sort": value && title === chosen ? direction : undefined,
      },
      sortsBy === undefined
        ? title
        : h("button", { type: "button", class: "sort", onClick }, title),
    );
  });
  const shown = value === undefined ? rows : sortedBy(rows, value, isDescending);
  return h(Table, { label, kind, heads }, shown.map(row));
}
