import { RequestRouting } from "../../proxy/request/request-routing.ts";
import {
  createInProcessRouter,
  type InProcessRequest,
  type RequestRouter,
} from "../../proxy/request/router.ts";
import { RoutedServiceWatcher } from "../../proxy/upstream/routed-entries.ts";
import type { ServiceTable } from "../../proxy/upstream/service-table.ts";
import type { UpstreamService } from "../../proxy/upstream/upstream-service.ts";
import { explainUnroutable } from "../../proxy/upstream/why-empty.ts";
import { hash32 } from "../../shared/core/hash.ts";
import { MeshError } from "../../shared/core/mesh-error.ts";
import { serviceKey } from "../../shared/core/names.ts";
import type { Random } from "../../shared/core/random.ts";
import { NO_INSTANCE_RESULT } from "../../shared/core/request-outcome.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import { Pick } from "./pick.ts";
import { abortable } from "./waiting.ts";

/** The default pick timeout: long enough for two round trips and a reconnect. */
const DEFAULT_TIMEOUT_MS = 2_000;

export interface PickOptions {
  /**
   * The hash key for the `source_hash` policy and for sticky splits: the same key gets the same endpoint and the same
   * backend. Defaults to the mesh's id.
   */
  readonly key?: string;
  /** The request to match against the service's rules; `GET /` by default. It is used only to pick the endpoint. */
  readonly request?: {
    readonly method?: string;
    /** The path, including the query string. */
    readonly path?: string;
    readonly headers?: Readonly<Record<string, string>>;
  };
  /** How long to wait for a usable endpoint, in milliseconds. Defaults to 2 s. */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
  /** Earlier picks for the same request. Their endpoints are avoided while another endpoint is usable. */
  readonly tried?: readonly Pick[];
}

/** Chooses endpoints for requests that the program sends itself. */
export class Picker {
  readonly #table: ServiceTable;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #identity: string;
  readonly #router: RequestRouter<InProcessRequest>;

  constructor(
    table: ServiceTable,
    clock: Clock,
    random: Random,
    identity: string,
    caller: () => string,
  ) {
    this.#router = createInProcessRouter({ table, random, caller }, identity);
    this.#table = table;
    this.#clock = clock;
    this.#random = random;
    this.#identity = identity;
  }

  /** @throws MeshError SERVICE_NOT_FOUND or NO_ENDPOINT on timeout; the signal's reason on abort */
  async pick(namespace: string, name: string, options: PickOptions): Promise<Pick> {
    options.signal?.throwIfAborted();
    const service = this.#table.lookup(namespace, name);
    const now = service && this.#now(service, options);
    return now ?? abortable(this.#later(namespace, name, options), options.signal, release);
  }

  #now(called: UpstreamService, options: PickOptions): Pick | undefined {
    const { key, tried = [] } = options;
    const nowMs = this.#clock.nowMs();
    const affinity = hash32(key ?? this.#identity);
    const loads = tried.map(({ load }) => load);
    const routing = this.#route(called, options, nowMs);
    let service = routing === undefined ? called : routing.service;
    if (service === undefined) return undefined;
    if (loads.length > 0) service = routing?.rerouteForRetry(service, loads, nowMs) ?? service;
    if (service.transport.region !== undefined) return undefined;
    const choice = service.choiceOf(routing?.decision.backend.subset);
    const load = service.pick(nowMs, this.#random, affinity, loads, choice);
    const target = load && service.targetOf(load.endpoint, "http", routing?.decision.port);
    return target && new Pick(service, load, target, this.#clock, routing);
  }

  #route(called: UpstreamService, { key, request = {} }: PickOptions, nowMs: number) {
    if (called.rules === undefined) return undefined;
    const { method = "GET", path = "/", headers = {} } = request;
    const header = (name: string): string =>
      Object.entries(headers).find(([own]) => own.toLowerCase() === name)?.[1] ?? "";
    const own: InProcessRequest = { method, host: header("host"), path, header, key };
    const target = { path, strippedPrefix: "" };
    return new RequestRouting(this.#router, called, called.rules, own, target, nowMs);
  }

  #later(namespace: string, name: string, options: PickOptions): Promise<Pick> {
    const { timeoutMs = DEFAULT_TIMEOUT_MS, signal } = options;
    const entry = this.#table.subscribe(namespace, name);
    if (entry === undefined) return Promise.reject(this.#whyNot(namespace, name, options, 0));
    const { promise, resolve, reject } = Promise.withResolvers<Pick>();
    const stop = () => {
      cancel();
      entries.stop();
      signal?.removeEventListener("abort", stop);
    };
    const cancel = this.#clock.after(timeoutMs, () => {
      stop();
      entry.upstream.stats.requests.add("", "", NO_INSTANCE_RESULT, timeoutMs);
      reject(this.#whyNot(namespace, name, options, timeoutMs));
    });
    const recheck = () => {
      const service = this.#table.lookup(namespace, name);
      const pick = service && this.#now(service, options);
      if (pick === undefined) return;
      stop();
      resolve(pick);
    };
    const entries = new RoutedServiceWatcher(this.#table, entry, recheck);
    signal?.addEventListener("abort", stop);
    return promise;
  }

  #whyNot(namespace: string, name: string, options: PickOptions, timeoutMs: number): MeshError {
    const key = serviceKey(namespace, name);
    const service = this.#table.lookup(namespace, name);
    const exists = this.#table.entry(key)?.exists === true;
    if (service !== undefined && exists) {
      const routing = this.#route(service, options, this.#clock.nowMs());
      const chosen = routing?.service ?? service;
      const why =
        chosen.transport.region === undefined
          ? explainUnroutable(chosen, routing?.decision)
          : `${chosen.key} is in another region, and \`pick\` provides no mutual TLS; use \`fetch\`, the dispatcher or a gRPC channel`;
      return new MeshError("NO_ENDPOINT", `${why} (waited ${timeoutMs} ms)`);
    }
    return new MeshError(
      "SERVICE_NOT_FOUND",
      `service ${key} is not known after ${timeoutMs} ms: check the name with \`weir services -n ${namespace}\`, or register an instance of it`,
    );
  }
}

/** Releases a pick whose caller has stopped waiting. */
function release(pick: Pick): void {
  pick.end("cancelled");
}
