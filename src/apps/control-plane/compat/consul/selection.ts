import { invalidArgument } from "../../../../core/model/violations.ts";
import type { ConsulApiOptions } from "./consul-route.ts";
import { type InstanceView, SAMPLE, statusOf } from "./consul-views.ts";
import { parseFilter } from "./filter.ts";

/** The parameters by which a query chooses entries. */
const PARAMETERS = ["tag", "passing", "node-meta", "filter"];

/** What a query asks for. */
export class Selection {
  /** The same for queries that choose the same entries; `""` for all of them. */
  readonly key: string;
  readonly #query: URLSearchParams;
  readonly #linearRegExp: ConsulApiOptions["linearRegExp"];

  constructor(query: URLSearchParams, { linearRegExp }: ConsulApiOptions) {
    const given = PARAMETERS.filter((name) => query.has(name));
    this.key = given.map((name) => JSON.stringify([name, query.getAll(name).sort()])).join();
    this.#query = query;
    this.#linearRegExp = linearRegExp;
  }

  /**
   * Makes the entries of an instance that `node-meta` chooses, as far as they pass the filter.
   * @param isOfService `tag` and `passing` count too
   * @throws MeshError INVALID_ARGUMENT
   */
  entries<Entry extends object>(
    entriesOf: (instance: InstanceView) => Entry | Entry[],
    isOfService = false,
  ): (instance: InstanceView) => Entry[] {
    const query = this.#query;
    const tags = isOfService ? query.getAll("tag").filter(Boolean).map(lowerCase) : [];
    const isPassing = isOfService && isOn(query, "passing");
    const pairs = query.getAll("node-meta").map((pair) => /^([^:]*):?(.*)$/s.exec(pair) ?? []);
    const text = query.get("filter") ?? "";
    const passes =
      text === ""
        ? () => true
        : parseFilter(text, [entriesOf(SAMPLE)].flat()[0] ?? {}, this.#linearRegExp);
    return (one) => {
      const isChosen =
        pairs.every(([, key = "", value]) => one.node.Meta[key] === value) &&
        tags.every((tag) => one.service.Tags.some((own) => lowerCase(own) === tag)) &&
        (!isPassing || statusOf([...one.nodeChecks, ...one.checks]) === "passing");
      return isChosen ? ([entriesOf(one)].flat() as Entry[]).filter(passes) : [];
    };
  }
}

function lowerCase(text: string): string {
  return text.toLowerCase();
}

/** Present without a value means yes. @throws MeshError INVALID_ARGUMENT */
export function isOn(query: URLSearchParams, field: string): boolean {
  const text = query.get(field)?.toLowerCase();
  if (text === undefined || /^(0|f|false)$/.test(text)) return false;
  if (/^(1|t|true)?$/.test(text)) return true;
  throw invalidArgument([{ field, description: "must be true or false" }]);
}
