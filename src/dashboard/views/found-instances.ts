import { h } from "preact";
import { useEffect, useState } from "preact/hooks";
import { instanceHref, serviceHref } from "../model/address.ts";
import { formatCount } from "../model/format-stats.ts";
import { shortServiceName } from "../model/mesh.ts";
import { compareNames } from "../model/sorting.ts";
import { usePolled } from "../polled.ts";
import { Table } from "./parts.ts";

/** Each search reads every instance of the mesh, so the view asks rarely, and only when the typing pauses. */
const REFRESH_MS = 10_000;
const TYPING_MS = 250;

const TITLES = [["Instance"], ["Service"], ["Address"]] as const;

/** Lists the instances of all services whose id or address contains a text. */
export function FoundInstances({ search }: { search: string }) {
  const [settled, setSettled] = useState(search);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(search), TYPING_MS);
    return () => clearTimeout(timer);
  }, [search]);
  const query = new URLSearchParams({ q: settled }).toString();
  const { answer, problem } = usePolled("search", REFRESH_MS, query);
  if (answer === undefined)
    return problem && h("p", { class: "quiet" }, `Cannot search instances: ${problem.message}`);
  const { instances, moreCount } = answer;
  if (instances.length === 0)
    return h("p", { class: "more" }, `No instance has “${settled}” in its id or address.`);
  const sorted = instances.toSorted((a, b) => compareNames(a.id, b.id));
  const rows = sorted.map(({ namespace, service: name, id, address }) =>
    h("tr", { key: `${namespace}/${name}/${id}` }, [
      h("th", { scope: "row" }, h("a", { href: instanceHref({ namespace, name }, id) }, id)),
      h(
        "td",
        {},
        h(
          "a",
          { href: serviceHref({ namespace, name }) },
          shortServiceName(`${namespace}/${name}`),
        ),
      ),
      h("td", {}, address),
    ]),
  );
  return h("section", { class: "found" }, [
    h("h2", {}, formatCount(instances.length + moreCount, "matching instance")),
    h(Table, { label: "Matching instances", titles: TITLES, kind: "matches" }, rows),
    moreCount > 0 &&
      h("p", { class: "more" }, `The table shows ${instances.length}. Type more to find the rest.`),
  ]);
}
