import type { HashKeySource } from "../../../../balancing/core/balancing.ts";
import type { RouteAction_HashPolicy as HashPolicy } from "../../../../gen/envoy/config/route/v3/route.ts";

type Key = HashPolicy["policySpecifier"];

/** The hash keys that identify a client: its source address, or the channel id for gRPC libraries. */
const CLIENTS: Readonly<Record<"address" | "channel", Key>> = {
  address: { $case: "connectionProperties", value: { sourceIp: true } },
  channel: { $case: "filterState", value: { key: "io.grpc.channel_id" } },
};

/** Hashes the key that `hashOn` names. As in agents, a request without that key is hashed by client identity. */
export function hashPolicies(
  hashOn: HashKeySource | undefined,
  client: keyof typeof CLIENTS,
): HashPolicy[] {
  const fallback = { policySpecifier: CLIENTS[client], terminal: false };
  if (hashOn === undefined || hashOn === "ip") return [fallback];
  return [{ policySpecifier: keyOf(hashOn), terminal: true }, fallback];
}

function keyOf(hashOn: HashKeySource): Key {
  if (hashOn === "path") {
    const withoutQuery = { pattern: { regex: "\\?.*" }, substitution: "" };
    return { $case: "header", value: { headerName: ":path", regexRewrite: withoutQuery } };
  }
  const [kind, name = ""] = hashOn.split(":", 2);
  return kind === "cookie"
    ? { $case: "cookie", value: { name } }
    : { $case: "header", value: { headerName: name.toLowerCase(), regexRewrite: undefined } };
}
