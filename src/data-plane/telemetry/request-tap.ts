import { MeshError } from "../../core/model/mesh-error.ts";
import type { ServiceKey } from "../../core/model/names.ts";
import { isAnswered } from "../../core/model/request-outcome.ts";
import { withoutQuery } from "../../core/routing/request-target.ts";
import { TAP_ENDS_AFTER_MS } from "../../core/tap/tap.ts";
import {
  detailsOf,
  type TappedRequest,
  type TappedRequests,
} from "../../core/tap/tapped-requests.ts";
import type { Clock } from "../../ports/clock.ts";
import { type AccessRecord, flagsOf, hasFailed } from "./access-record.ts";

/** Failed requests, and as many others, that are kept between two looks: more than a person reads in that time. */
const MAX_KEPT = 100;

/** Longer paths are cut off, so that an answer stays below half a megabyte. */
const MAX_PATH_LENGTH = 2_000;

/** Each costs a comparison a request. */
const MAX_WATCHED = 20;

/** Which requests a program wants to see. */
export interface TapFilter {
  readonly service: ServiceKey;
  readonly onlyFailed: boolean;
}

/** Keeps the last requests for programs that look at them repeatedly. While none does, nothing is recorded. */
export class RequestTap {
  readonly #clock: Clock;
  /** By filter: programs that want the same share it. */
  readonly #watched = new Map<string, WatchedRequests>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Whether requests must be recorded. */
  get isOpen(): boolean {
    return this.#watched.size > 0;
  }

  record(entry: AccessRecord): void {
    this.#forgetSilent();
    // Another agent's refusal comes as a plain 403 or 429.
    const isFailed =
      entry.outcome !== "success" &&
      (hasFailed(entry.status, entry.reason) || !isAnswered(entry.outcome ?? "success"));
    for (const watched of this.#watched.values()) {
      if (watched.service !== entry.service || (watched.onlyFailed && !isFailed)) continue;
      watched.add(tappedRequest(entry, isFailed, this.#clock.wallMs()));
    }
  }

  /**
   * @param after `sequence` of the last poll; from now on when left out
   * @throws MeshError LIMIT_REACHED
   */
  poll({ service, onlyFailed }: TapFilter, after: number | undefined): TappedRequests {
    this.#forgetSilent();
    const key = `${service} ${onlyFailed}`;
    const watched = this.#watched.get(key) ?? new WatchedRequests(service, onlyFailed);
    if (!this.#watched.has(key) && this.#watched.size >= MAX_WATCHED) {
      const message = `this agent shows the requests of ${MAX_WATCHED} services already: end another tap first`;
      throw new MeshError("LIMIT_REACHED", message);
    }
    this.#watched.set(key, watched);
    watched.lookedAtMs = this.#clock.nowMs();
    return watched.since(after);
  }

  #forgetSilent(): void {
    const nowMs = this.#clock.nowMs();
    for (const [key, { lookedAtMs }] of this.#watched) {
      if (nowMs - lookedAtMs > TAP_ENDS_AFTER_MS) this.#watched.delete(key);
    }
  }
}

/** Numbers requests, and keeps the last ones. Failed ones have a place of their own, so that others do not push them out. */
class WatchedRequests implements TapFilter {
  readonly service: ServiceKey;
  readonly onlyFailed: boolean;
  lookedAtMs = 0;
  readonly #failed: Numbered[] = [];
  readonly #others: Numbered[] = [];
  #count = 0;

  constructor(service: ServiceKey, onlyFailed: boolean) {
    this.service = service;
    this.onlyFailed = onlyFailed;
  }

  add(request: TappedRequest): void {
    this.#count += 1;
    const kept = request.isFailed ? this.#failed : this.#others;
    kept.push({ number: this.#count, request });
    if (kept.length > MAX_KEPT) kept.shift();
  }

  since(after = this.#count): TappedRequests {
    // An agent that was restarted meanwhile counts from 0.
    const seen = after > this.#count ? 0 : after;
    const found = [...this.#failed, ...this.#others]
      .filter(({ number }) => number > seen)
      .sort((a, b) => a.number - b.number);
    return {
      sequence: this.#count,
      leftOut: this.#count - seen - found.length,
      requests: found.map(({ request }) => request),
    };
  }
}

interface Numbered {
  readonly number: number;
  readonly request: TappedRequest;
}

function tappedRequest(entry: AccessRecord, isFailed: boolean, atMs: number): TappedRequest {
  const { isInbound, method, endpoint = "", status, durationMs, attempts } = entry;
  return {
    atMs,
    direction: isInbound ? "in" : "out",
    method,
    path: withoutQuery(entry.path).slice(0, MAX_PATH_LENGTH),
    endpoint,
    status,
    durationMs,
    attempts,
    flags: flagsOf(entry),
    isFailed,
    ...detailsOf(entry),
  };
}
