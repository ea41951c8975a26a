interface InstanceChange {
  readonly verb: "drain" | "undrain" | "evict";
  readonly namespace: string;
  readonly service: string;
  readonly instance: string;
  /**
   * Restricts an eviction to the process that the operator saw. A drain or an undrain names no registration, because the
   * server would take it for the process's own decision, which neither outlasts its agent nor ends a maintenance.
   */
  readonly registration?: string;
}

interface PolicyChange {
  readonly verb: "policy";
  readonly namespace: string;
  readonly service: string;
  /** An empty string deletes the policy, so that the default registered by the instances applies. */
  readonly balancing: string;
}

interface WeightChange {
  readonly verb: "weight";
  readonly namespace: string;
  readonly service: string;
  readonly instance: string;
  /** `null` removes the operator's override. */
  readonly weight: number | null;
}

export type OperatorChange = InstanceChange | PolicyChange | WeightChange;

/** The address that `weir` commands use without `--server`. */
const DEFAULT_SERVER = "127.0.0.1:7400";

/** @param server the gRPC address, or `""` if unknown */
export function cliCommandFor(change: OperatorChange, server: string): string {
  const { namespace, service } = change;
  const name = namespace === "default" ? service : `${namespace}/${service}`;
  const at = server === "" || server === DEFAULT_SERVER ? "" : ` --server ${shellQuote(server)}`;
  if (change.verb === "weight") {
    return `weir weight ${shellQuote(name)} ${shellQuote(change.instance)} ${change.weight ?? "--reset"}${at}`;
  }
  if (change.verb !== "policy") {
    return `weir ${change.verb} ${shellQuote(name)} ${shellQuote(change.instance)}${at}`;
  }
  const { balancing } = change;
  if (balancing === "") return `weir policy delete ${shellQuote(name)}${at}`;
  const policy = shellQuote(JSON.stringify({ namespace, service, balancing }));
  return `echo ${policy} | weir policy apply -f /dev/stdin${at}`;
}

/** Quotes text for a shell, because registered names are untrusted input. */
function shellQuote(text: string): string {
  return /^[\w.:/@-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;
}
