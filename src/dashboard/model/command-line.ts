/** A change that the page can make, and the command that does the same. */
interface InstanceChange {
  readonly verb: "drain" | "undrain" | "evict";
  readonly namespace: string;
  readonly service: string;
  readonly instance: string;
  readonly registration: string;
}

interface PolicyChange {
  readonly verb: "policy";
  readonly namespace: string;
  readonly service: string;
  /** `""`: the instances decide */
  readonly balancing: string;
}

interface WeightChange {
  readonly verb: "weight";
  readonly namespace: string;
  readonly service: string;
  readonly instance: string;
  /** `null` resets it */
  readonly weight: number | null;
  /** what its present weight is made of */
  readonly why: string;
}

export type Change = InstanceChange | PolicyChange | WeightChange;

/** Commands ask this address unless told otherwise. */
const USUAL_SERVER = "127.0.0.1:7400";

/** @param server its gRPC address, or `""` when it is unknown */
export function commandFor(change: Change, server: string): string {
  const { namespace, service } = change;
  const name = namespace === "default" ? service : `${namespace}/${service}`;
  const at = server === "" || server === USUAL_SERVER ? "" : ` --server ${quoted(server)}`;
  if (change.verb === "weight") {
    return `weir weight ${quoted(name)} ${quoted(change.instance)} ${change.weight ?? "--reset"}${at}`;
  }
  if (change.verb !== "policy") {
    return `weir ${change.verb} ${quoted(name)} ${quoted(change.instance)}${at}`;
  }
  const { balancing } = change;
  if (balancing === "") return `weir policy delete ${quoted(name)}${at}`;
  const policy = quoted(JSON.stringify({ namespace, service, balancing }));
  return `echo ${policy} | weir policy apply -f /dev/stdin${at}`;
}

/** Names come from whatever registered: no shell may read more into them. */
function quoted(text: string): string {
  return /^[\w.:/@-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;
}
