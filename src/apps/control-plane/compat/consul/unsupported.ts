import type { HttpAnswer } from "../../../../shared/http/http-answer.ts";

const NO_CONNECT =
  "Weir has no Connect: programs reach services through `weir agent` or gRPC's xds:/// names";

/** The suggested alternative for each unsupported Consul API, keyed by the path after `/v1/`. */
const INSTEAD = new Map(
  Object.entries({
    kv: "Weir keeps no keys: use files, or a key-value bucket of NATS JetStream",
    txn: "Weir keeps no keys: use files, or a key-value bucket of NATS JetStream",
    session:
      "Weir has no sessions and locks: use those of your database, or a key-value bucket of NATS JetStream",
    event: "Weir sends no events: publish them with NATS",
    query:
      "Weir has no prepared queries: ask for /v1/health/service/NAME?passing; agents choose by zone and priority themselves",
    connect: NO_CONNECT,
    "health/connect": NO_CONNECT,
    "health/ingress": NO_CONNECT,
    "discovery-chain": NO_CONNECT,
    config: "Weir has no config entries: `weir policy apply` sets how a service is balanced",
    acl: "Weir has no ACLs: --token-file lists the tokens that may use this port",
    operator: "ask `weir check`, `weir health` or the dashboard instead",
    snapshot: "copy the server's --state-dir instead",
    coordinate:
      "Weir measures no coordinates: agents prefer their own zone and learn from responses",
  }),
);

/** Responds to an unsupported path. Known Consul APIs get 501, because clients read 404 as a missing key. */
export function unsupportedPathResponse([, ...path]: readonly string[]): HttpAnswer {
  const instead = INSTEAD.get(path.slice(0, 2).join("/")) ?? INSTEAD.get(path[0] ?? "");
  if (instead !== undefined) return { status: 501, body: `${instead}\n` };
  return {
    status: 404,
    body: "Weir's Consul API does not have this path; docs/tasks/consul.md lists what it has\n",
  };
}
