import type { ServiceKey } from "../core/model/names.ts";

/** The caller of a request. `anonymous` on a listener without TLS and without a token. */
export interface Principal {
  readonly name: string;
  /** `host:port` of the connection, for the audit line. */
  readonly peer: string;
  /** With a certificate of the mesh, whose SPIFFE ID is the `name`: the join that it stems from. */
  readonly holder?: string;
  /** With such a certificate: all services that its holder joined for. */
  readonly services?: readonly ServiceKey[];
  /** Set on a port whose clients cannot authenticate: without an identity, they act as the one of the port. */
  readonly port?: "dns" | "nacos";
}

/** What a caller wants to do; docs/tasks/permissions.md says what each verb covers. */
export type Verb =
  | "register"
  | "deregister"
  | "drain"
  | "list"
  | "watch"
  | "policy"
  | "admin"
  | "inspect"
  | "tap"
  | "identity";

/** Decides what callers may do. `service` is `"*"` for a whole namespace, `namespace` is `"*"` for all. */
export interface Authorizer {
  /** @returns `undefined` when allowed, otherwise the sentence that the caller gets to read. */
  refusal(principal: Principal, verb: Verb, namespace: string, service: string): string | undefined;
  /** Why this replica cannot decide for now, so that the caller should ask another one. Without a principal: for most callers. */
  whyUnsure?(principal?: Principal): string | undefined;
}
