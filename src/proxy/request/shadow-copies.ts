import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import type { RoutingDecision } from "../../routing/core/decide.ts";
import {
  combineMessageChanges,
  compileHeaderChanges,
  type MessageChanges,
} from "../../routing/core/message-changes.ts";
import type { Backend } from "../../routing/core/split.ts";
import type { DropCounter } from "../../shared/log/drop-counter.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import { outcomeOfAttempt } from "../core/outcome.ts";
import type { Exchange, RequestCopy } from "../exchange.ts";
import type { MirrorGuards } from "./mirror-guards.ts";
import type { RequestRouter } from "./router.ts";

/** The most mirrored requests in flight. A slow mirror thus holds at most 64 MB of bodies, and no client slots. */
const MAX_COPIES = 1_000;

const TOO_MANY = `the mirror is too slow, and ${MAX_COPIES} copies are in flight`;
const NOT_KEPT = "the body exceeds 64 KiB, or was incomplete when the response began";
const NOT_ADMITTED = "the mirror's guards rejected them";
const NO_INSTANCE = "the mirror has no usable instance";

const MARKED = {
  host: undefined,
  request: compileHeaderChanges({ set: { "x-weir-shadow": "true" } }),
  response: undefined,
};

const NOTHING_TRIED: readonly EndpointLoad[] = [];

const ignore = (): void => undefined;

/** Mirrors requests to healthy instances of a rule's mirror backend, without retries, and discards the responses. */
export class RequestMirror {
  readonly #router: RequestRouter<Exchange>;
  readonly #clock: Clock;
  readonly #guards: MirrorGuards;
  readonly #drops: DropCounter;
  #inFlight = 0;

  constructor(
    router: RequestRouter<Exchange>,
    clock: Clock,
    drops: DropCounter,
    guards: MirrorGuards,
  ) {
    this.#drops = drops;
    this.#guards = guards;
    this.#router = router;
    this.#clock = clock;
  }

  /** Mirrors the request if the rule samples it. Call before the request's first attempt. */
  offer(
    exchange: Exchange,
    decision: RoutingDecision,
    filterChanges: MessageChanges | undefined,
  ): void {
    const { mirror } = decision.handling;
    if (mirror === undefined || this.#router.random() >= mirror.share) return;
    exchange.copy((copy) => {
      if (copy === undefined || this.#inFlight >= MAX_COPIES) {
        this.#drop(mirror.backend, copy === undefined ? NOT_KEPT : TOO_MANY);
        return;
      }
      // A copy that waits for a guard holds its body, so it counts towards the limit.
      this.#inFlight += 1;
      this.#guards.admit(
        { exchange, decision, filterChanges },
        mirror.backend.service,
        (admitted) => {
          this.#inFlight -= 1;
          if (admitted === undefined) this.#drop(mirror.backend, NOT_ADMITTED);
          else this.#send(copy, exchange, admitted, mirror.backend);
        },
      );
    });
  }

  #drop({ name }: Backend, cause: string): void {
    this.#drops.add("mirrored_request", 1, cause, { mirror: name });
  }

  #send(copy: RequestCopy, exchange: Exchange, decision: RoutingDecision, backend: Backend): void {
    const service = this.#router.serviceOf(backend.service);
    const choice = service?.choiceOf(this.#router.mirrorOf(backend, exchange).subset);
    if (!service || !choice?.canServe(NOTHING_TRIED)) {
      this.#drop(backend, NO_INSTANCE);
      return;
    }
    const { random } = this.#router;
    const startedAtMs = this.#clock.nowMs();
    const load = service.pick(startedAtMs, random, random() * 2 ** 32, NOTHING_TRIED, choice);
    const target = load && service.targetOf(load.endpoint, exchange.traffic, backend.port);
    if (load === undefined || target === undefined) {
      this.#drop(backend, NO_INSTANCE);
      return;
    }
    const { path, strippedPrefix, handling, rules, rule } = decision;
    const route = {
      path,
      strippedPrefix,
      changes: combineMessageChanges(decision.changes, MARKED),
    };
    const timeoutMs = handling.timeoutMs ?? service.settings.requestTimeoutMs;
    this.#inFlight += 1;
    service.begin(load, startedAtMs);
    copy.attempt(target, service.settings, route, timeoutMs, {
      wantsReport: false,
      reported: ignore,
      responseBegan: ignore,
      attemptEnded: (end, status) => {
        const nowMs = this.#clock.nowMs();
        const result = outcomeOfAttempt(end, status, timeoutMs, 0);
        const outcome = result === "failure" && load.wasCut(startedAtMs) ? "cancelled" : result;
        this.#inFlight -= 1;
        service.end(load, outcome, startedAtMs, nowMs, nowMs, nowMs, choice);
        const stats = this.#router.serviceOf(rules.service)?.stats.routes;
        stats?.of(rule.name, `mirror ${backend.name}`).add(outcome, nowMs - startedAtMs);
      },
    });
  }
}
