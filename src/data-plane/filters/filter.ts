import type { Claims } from "../../core/identity/token-claims.ts";
import { grpcCodeOfAnswer } from "../../core/resilience/grpc-status.ts";
import type { FilterField } from "../../core/routing/filter-spec.ts";
import type { RouteMatch } from "../../core/routing/match.ts";
import {
  bothChanges,
  type HeaderList,
  type MessageChanges,
  withDefaults,
} from "../../core/routing/message-changes.ts";
import type { FilterUse } from "../../core/routing/service-rules.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Exchange, OwnResponse } from "../../ports/exchange.ts";
import type { CallResult, FilterDependencies, OwnCall } from "../../ports/filter-dependencies.ts";
import type { Log } from "../../ports/log.ts";
import { clientAddressOf, type TrustedProxies } from "../request/client-address.ts";

/** What ends a request; `undefined` lets it go on. */
export type Verdict = OwnResponse | undefined;

/** Returns a promise only when it has to wait. */
export type Filter = (filterContext: FilterContext) => Verdict | Promise<Verdict>;

/** What each filter's file exports as `open`. It is called once for each rule. */
export type OpenFilter<Field extends FilterField> = (
  use: FilterUse<Field>,
  context: FilterRuntime,
) => Filter;

/** One for all filters of a process. */
export interface FilterRuntime {
  readonly clock: Clock;
  readonly log: Log;
  readonly deps: FilterDependencies;
  readonly newId: () => string;
  /** Asks a service of the mesh, as any request does. */
  call(to: Pick<RouteMatch, "namespace" | "service" | "port">, call: OwnCall): Promise<CallResult>;
}

/** One request on its way through filters. */
export class FilterContext {
  readonly exchange: Exchange;
  readonly trustedProxies: TrustedProxies;
  /** What its rules add to the response. */
  readonly ruleHeaders: HeaderList;
  /** By the filters. */
  changes: MessageChanges | undefined;
  /** Of its verified token. */
  claims: Claims | undefined;

  constructor(exchange: Exchange, trustedProxies: TrustedProxies, ruleHeaders: HeaderList = []) {
    this.exchange = exchange;
    this.trustedProxies = trustedProxies;
    this.ruleHeaders = ruleHeaders;
  }

  /** Behind trusted proxies, the one that they passed on, which may be any text. */
  get clientAddress(): string {
    return clientAddressOf(this.exchange, this.trustedProxies);
  }

  /** What is added to the response is also added to an error of the mesh. */
  change(changes: MessageChanges): void {
    this.changes = bothChanges(this.changes, changes);
    const { exchange } = this;
    if (changes.response !== undefined)
      exchange.ownHeaders = withDefaults(changes.response.added, exchange.ownHeaders);
  }
}

/** @param why the rest of a sentence that begins with the rule */
export function denial(
  { rule, owner }: FilterUse,
  status: 401 | 403,
  why: string,
  headers: HeaderList = [],
): OwnResponse {
  const message = `${status}: the ${owner} ${rule} ${why}.`;
  return {
    status,
    reason: "AD",
    message,
    headers,
    by: `rule:${rule}`,
    grpcCode: grpcCodeOfAnswer(status),
  };
}

/** For a request that a guard cannot judge. The log has the cause, which may name what is inside. */
export const UNDECIDED: OwnResponse = {
  status: 503,
  reason: "UA",
  message: "Error 503 (UA).",
  headers: [],
};
