import type { RoutingDecision } from "../../routing/core/decide.ts";
import { checkEntry } from "../../routing/core/guard-checks.ts";
import { withinMatchBudget } from "../../routing/core/match-budget.ts";
import { combineMessageChanges, type MessageChanges } from "../../routing/core/message-changes.ts";
import { GUARD_FIELDS } from "../../routing/core/route-fields.ts";
import { preflightMethod } from "../../routing/core/rule-choice.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import type { Exchange } from "../exchange.ts";
import { FilterContext } from "../filters/filter.ts";
import type { FilterChain } from "../filters/filter-chain.ts";
import type { TrustedProxies } from "./client-address.ts";
import type { RequestRouter } from "./router.ts";

/** A request that has passed its own filters, and is about to be mirrored. */
export interface MirrorSource {
  readonly exchange: Exchange;
  readonly decision: RoutingDecision;
  /** The changes that the request's filters made, such as claim headers. */
  readonly filterChanges: MessageChanges | undefined;
}

/** Keeps the filters of a copy from changing the response to the original request. */
class CopyFilterContext extends FilterContext {
  override change(changes: MessageChanges): void {
    this.changes = combineMessageChanges(this.changes, changes);
  }
}

/** Applies the guards of a mirror's service to the copies that it would receive. */
export class MirrorGuards {
  readonly #router: RequestRouter<Exchange>;
  readonly #filters: FilterChain | undefined;
  readonly #context: { readonly trustedProxies: TrustedProxies };

  constructor(
    router: RequestRouter<Exchange>,
    filters: FilterChain | undefined,
    context: { readonly trustedProxies: TrustedProxies },
  ) {
    this.#router = router;
    this.#filters = filters;
    this.#context = context;
  }

  /** @param done called once, with the decision by which to send the copy, or with `undefined` if it is rejected */
  admit(
    { exchange, decision, filterChanges }: MirrorSource,
    service: ServiceKey,
    done: (decision: RoutingDecision | undefined) => void,
  ): void {
    const rules = this.#router.rulesOf(service);
    // An original that goes to the same service has already passed that service's guards.
    if (rules?.isGuarded !== true || service === decision.backend.service) {
      done(decision);
      return;
    }
    const check = withinMatchBudget(() => checkEntry(rules, exchange, decision, this.#router));
    if (check === undefined) {
      done(undefined);
      return;
    }
    const { path, filters = [], changes: removal, refusal } = check;
    // The service's CORS filter would respond to a preflight instead of forwarding it.
    const isPreflight =
      preflightMethod(exchange) !== "" && filters.some(({ field }) => field === "cors");
    const context = new CopyFilterContext(exchange, this.#context.trustedProxies);
    const admitted = (): RoutingDecision => ({
      ...decision,
      path,
      changes: [removal, filterChanges, context.changes].reduce(
        combineMessageChanges,
        decision.handling.changes,
      ),
    });
    const needed = filters.filter(({ field }) => GUARD_FIELDS.includes(field));
    if (refusal !== undefined || isPreflight) done(undefined);
    else if (this.#filters === undefined) done(needed.length === 0 ? admitted() : undefined);
    else
      this.#filters.run(needed, context, false, (verdict) =>
        done(verdict === undefined ? admitted() : undefined),
      );
  }
}
