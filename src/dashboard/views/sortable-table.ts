import { type ComponentChild, type FunctionComponent, h } from "preact";
import { useContext } from "preact/hooks";
import { formatCount } from "../model/format-stats.ts";
import { type SortValue, sortedBy } from "../model/sorting.ts";
import { changeQuery, ViewQuery } from "../navigation.ts";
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
  /** The number of rows that are shown until the user asks for all. Default: no limit. */
  readonly limit?: number;
}

/** A click on a column title sorts the table, a second click reverses the order, and a third resets it. */
export function sortableTable<Row>(props: Props<Row>) {
  return h(SortableTable as FunctionComponent<Props<Row>>, props);
}

function SortableTable<Row>({ label, kind, columns, rows, row, limit }: Props<Row>) {
  const query = useContext(ViewQuery);
  const name = label.toLowerCase().replaceAll(" ", "-");
  const [sortKey, allKey] = [`sort-${name}`, `all-${name}`];
  // The order is a column's title, after a minus sign if it is descending.
  const order = query[sortKey] ?? "";
  const [isDescending, chosen] = [order.startsWith("-"), order.replace(/^-/, "")];
  const [, , value] = columns.find(([title]) => title === chosen) ?? [];
  const heads = columns.map(([title, isNumeric, sortsBy]) => {
    // The first click sorts numbers in descending order and text in ascending order.
    const cycle = isNumeric ? [`-${title}`, title] : [title, `-${title}`];
    const onClick = () => changeQuery({ [sortKey]: cycle[cycle.indexOf(order) + 1] ?? "" });
    const direction = isDescending ? "descending" : "ascending";
    return h(
      "th",
      {
        key: title,
        scope: "col",
        class: isNumeric ? "figure" : "",
        "aria-sort": value && title === chosen ? direction : undefined,
      },
      sortsBy === undefined
        ? title
        : h("button", { type: "button", class: "sort", onClick }, title),
    );
  });
  const sorted = value === undefined ? rows : sortedBy(rows, value, isDescending);
  const shown = query[allKey] ? sorted : sorted.slice(0, limit);
  return [
    h(Table, { label, kind, heads }, shown.map(row)),
    shown.length < rows.length &&
      h("p", { class: "more" }, [
        `The table shows the first ${shown.length} of ${formatCount(rows.length, "row")}.`,
        h("button", { type: "button", onClick: () => changeQuery({ [allKey]: "1" }) }, "Show all"),
      ]),
  ];
}
