import type { RegistryService, ServiceCatalog } from "../../../../api/registry-service.ts";
import type { ServiceView } from "../../../../discovery/core/service-view.ts";
import type { PeerContact } from "../../../../registry/contact.ts";
import { consulNameToServiceKeys } from "../../../../shared/core/consul-names.ts";
import type { HttpAnswer } from "../../../../shared/http/http-answer.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import { LongPollLimiter } from "../../long-poll-limiter.ts";
import { callerNamespace } from "../caller-namespace.ts";
import type { RegistryHttpRequest } from "../http/registry-http.ts";
import { longPollServiceViews } from "../named-services.ts";
import { answerBlockingQuery } from "./blocking-query.ts";
import { CachedResponse, type ResponseSource } from "./cached-response.ts";
import { jsonBuffer } from "./lists.ts";

/** The maximum number of cached responses. Only queries for made-up names exceed it. */
const MAX_ANSWERS = 2_000;

/** The maximum number of concurrent blocking queries: half of the port's connection limit. */
const MAX_WAITING = 4_096;

type Since = ResponseSource["since"];

/** An LRU cache of responses, shared by identical Consul queries. */
export class ConsulResponseCache {
  readonly #registry: RegistryService;
  readonly #clock: Clock;
  readonly #contact: PeerContact;
  readonly #answers = new Map<string, CachedResponse>();
  readonly #waiting = new LongPollLimiter(MAX_WAITING);

  constructor(registry: RegistryService, clock: Clock, contact: PeerContact) {
    this.#contact = contact;
    this.#registry = registry;
    this.#clock = clock;
  }

  /** Answers a query, and blocks if it is a blocking query. @param variant is added to the path in the cache key */
  answer(
    request: RegistryHttpRequest,
    variant: string,
    source: ResponseSource,
  ): Promise<HttpAnswer> {
    const answer = this.#of(
      `${callerNamespace(request.caller)} ${request.path.join("/")} ${variant}`,
      source,
    );
    return answerBlockingQuery(answer, request, {
      clock: this.#clock,
      waiting: this.#waiting,
      knowledge: this.#registry.knowledge,
      contact: this.#contact,
    });
  }

  constant(request: RegistryHttpRequest, body: unknown): Promise<HttpAnswer> {
    return this.answer(request, "", { since: ofNothing(jsonBuffer(body)) });
  }

  #of(name: string, source: ResponseSource): CachedResponse {
    const known = this.#answers.get(name);
    if (known === undefined && this.#answers.size >= MAX_ANSWERS) this.#dropOldest();
    const answer = known ?? new CachedResponse(this.#clock, source);
    // Reinserts the entry to mark it as most recently used.
    this.#answers.delete(name);
    this.#answers.set(name, answer);
    return answer;
  }

  ofAll(list: (catalog: ServiceCatalog) => Promise<Buffer>): Since {
    return async (caller, known, signal) => {
      const catalog = await this.#registry.catalogSince(
        caller,
        callerNamespace(caller),
        known,
        signal,
      );
      return { make: () => list(catalog), version: catalog.version, isComplete: catalog.canDeny };
    };
  }

  /** Creates the data source for a response about one Consul name. The service need not exist. */
  ofService(name: string, list: (views: readonly ServiceView[]) => Promise<Buffer>): Since {
    return async (caller, known, signal) => {
      const { views, ...state } = await longPollServiceViews(
        this.#registry,
        caller,
        consulNameToServiceKeys(name, callerNamespace(caller)),
        known,
        signal,
      );
      return { ...state, make: () => list(views) };
    };
  }

  #dropOldest(): void {
    for (const [name, answer] of this.#answers) {
      if (answer.isWaitedFor) continue;
      this.#answers.delete(name);
      return;
    }
  }
}

const ofNothing =
  (body: Buffer): Since =>
  async (_caller, version, signal) => {
    if (version >= 0 && !signal.aborted) {
      await new Promise((resolve) => signal.addEventListener("abort", resolve, { once: true }));
    }
    return { make: async () => body, version: 0, isComplete: true };
  };
