import { type ComponentChild, type FunctionComponent, h } from "preact";
import { useState } from "preact/hooks";
import { type SortValue, sortedBy } from "../model/sorting.ts";
import { Table } from "./parts.ts";

export type SortableColumn<Row> = readonly [
  title: string,
  isNumeric?: boolean,
  value?: (row: Row) => SortValue,
];

interface Props<Row> {
  readonly label: string;
  readonly kind: string;
  readonly columns: readonly SortableColumn<Row>[];
  /** The rows in their default order. */
  readonly rows: readonly Row[];
  readonly row: (row: Row) => ComponentChild;
}

/** A click on a column title sorts the table, a second click reverses the order, and a third resets it. */
export function sortableTable<Row>(props: Props<Row>) {
  return h(SortableTable as FunctionComponent<Props<Row>>, props);
}

function SortableTable<Row>({ label, kind, columns, rows, row }: Props<Row>) {
  const [{ chosen, clicks }, setOrder] = useState({ chosen: "", clicks: 0 });
  const [, isNumeric = false, value] =
    (clicks > 0 && columns.find(([title]) => title === chosen)) || [];
  // The first click sorts numbers in descending order and text in ascending order.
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
