import { RequestRouting } from "../../proxy/request/request-routing.ts";
import { createInProcessRouter, type RequestRouter } from "../../proxy/request/router.ts";
import { Attempt, type SentRequest } from "../../proxy/selection/attempt.ts";
import { Selection, type SelectionContext } from "../../proxy/selection/selection.ts";
import { EndpointPauses } from "../../proxy/upstream/endpoint-pauses.ts";
import type { ServiceTable } from "../../proxy/upstream/service-table.ts";
import type { UpstreamService } from "../../proxy/upstream/upstream-service.ts";
import type { WaitingRequest } from "../../proxy/upstream/waiting-requests.ts";
import { hash32 } from "../../shared/core/hash.ts";
import { MeshError } from "../../shared/core/mesh-error.ts";
import { serviceKey } from "../../shared/core/names.ts";
import type { Random } from "../../shared/core/random.ts";
import { NO_INSTANCE_RESULT } from "../../shared/core/request-outcome.ts";
import type { Log } from "../../shared/log/log.ts";
import { abortable } from "../../shared/timing/abortable.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import { ignoredSettingsLogger } from "./ignored-settings.ts";
import { Pick } from "./pick.ts";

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

interface PickQuery {
  readonly namespace: string;
  readonly name: string;
  readonly options: PickOptions;
  readonly startedAtMs: number;
  readonly deadlineAtMs: number;
}

/** Chooses endpoints for requests that the program sends itself. */
export class Picker {
  readonly #table: ServiceTable;
  readonly #clock: Clock;
  readonly #context: SelectionContext<SentRequest>;
  readonly #router: RequestRouter<SentRequest>;
  readonly #logIgnored: (service: UpstreamService) => void;

  constructor(
    table: ServiceTable,
    clock: Clock,
    random: Random,
    identity: string,
    caller: () => string,
    log: Log,
  ) {
    this.#logIgnored = ignoredSettingsLogger("pick", log);
    this.#router = createInProcessRouter({ table, random, caller }, identity);
    this.#table = table;
    this.#clock = clock;
    const hashOf = ({ key = identity }: SentRequest): number => hash32(key);
    this.#context = {
      random,
      pauses: new EndpointPauses(),
      hashOf,
      staysLocal: true,
      connectsItself: true,
    };
  }

  /** @throws MeshError SERVICE_NOT_FOUND or NO_ENDPOINT on timeout; the signal's reason on abort */
  async pick(namespace: string, name: string, options: PickOptions): Promise<Pick> {
    options.signal?.throwIfAborted();
    const startedAtMs = this.#clock.nowMs();
    const deadlineAtMs = startedAtMs + (options.timeoutMs ?? DEFAULT_TIMEOUT_MS);
    const query = { namespace, name, options, startedAtMs, deadlineAtMs };
    const first = this.#now(query, startedAtMs);
    if (first instanceof Pick) return first;
    if (first instanceof MeshError) throw first;
    return abortable(this.#later(query, first), options.signal, release);
  }

  /** @returns the pick, a final error, or the longest time to wait before the next try */
  #now(query: PickQuery, nowMs: number): Pick | MeshError | number {
    const selection = this.#select(query, nowMs);
    const leftMs = query.deadlineAtMs - nowMs;
    if (selection === undefined || whyUnpickable(selection.service)) return leftMs;
    const choice = selection.next(nowMs);
    if (selection.denial) return new MeshError("PERMISSION_DENIED", selection.denial);
    if (typeof choice === "string") return choice === "wait" ? selection.waitMs : leftMs;
    return new Pick(new Attempt(selection, choice, nowMs), this.#clock);
  }

  /** @returns `undefined` until the endpoints of the service to which the request is routed are known */
  #select(query: PickQuery, nowMs: number): Selection<SentRequest> | undefined {
    const { namespace, name, options, startedAtMs, deadlineAtMs } = query;
    const called = this.#table.lookup(namespace, name);
    if (called !== undefined) this.#logIgnored(called);
    const request = requestOf(options);
    const target = { path: request.path, strippedPrefix: "" };
    const routing =
      called?.rules &&
      new RequestRouting(this.#router, called, called.rules, request, target, nowMs);
    const service = routing === undefined ? called : routing.service;
    if (service === undefined) return undefined;
    const selection = new Selection(
      this.#context,
      request,
      service,
      routing,
      undefined,
      startedAtMs,
      deadlineAtMs,
    );
    for (const { load } of options.tried ?? []) selection.setBack(load, "down", nowMs);
    selection.route(nowMs);
    return selection;
  }

  #later(query: PickQuery, firstWaitMs: number): Promise<Pick> {
    const { timeoutMs = DEFAULT_TIMEOUT_MS, signal } = query.options;
    const entry = this.#table.subscribe(query.namespace, query.name);
    if (entry === undefined) return Promise.reject(this.#whyNot(query, 0));
    const { waiting, stats } = entry.upstream;
    const { promise, resolve, reject } = Promise.withResolvers<Pick>();
    const leave = (): void => void waiting.delete(request);
    const request: WaitingRequest = {
      resume: () => {
        const nowMs = this.#clock.nowMs();
        const result = this.#now(query, nowMs);
        if (typeof result === "number" && nowMs < query.deadlineAtMs)
          return waiting.add(this.#clock, result, request);
        signal?.removeEventListener("abort", leave);
        if (result instanceof Pick) return resolve(result);
        if (result instanceof MeshError) return reject(result);
        stats.requests.add("", "", NO_INSTANCE_RESULT, timeoutMs);
        reject(this.#whyNot(query, timeoutMs));
      },
    };
    waiting.add(this.#clock, firstWaitMs, request);
    signal?.addEventListener("abort", leave);
    return promise;
  }

  #whyNot(query: PickQuery, timeoutMs: number): MeshError {
    const { namespace, name } = query;
    const key = serviceKey(namespace, name);
    const service = this.#table.lookup(namespace, name);
    const exists = this.#table.entry(key)?.exists === true;
    if (service !== undefined && exists) {
      const selection = this.#select(query, this.#clock.nowMs());
      const chosen = selection?.service ?? service;
      const why = whyUnpickable(chosen) ?? (selection ?? service).whyEmpty();
      return new MeshError("NO_ENDPOINT", `${why} (waited ${timeoutMs} ms)`);
    }
    return new MeshError(
      "SERVICE_NOT_FOUND",
      `service ${key} is not known after ${timeoutMs} ms: check the name with \`weir services -n ${namespace}\`, or register an instance of it`,
    );
  }
}

function whyUnpickable({
  key,
  transport,
  externalAccess,
  loads,
}: UpstreamService): string | undefined {
  const advice = "use `fetch`, the dispatcher or a gRPC channel";
  if (transport.region !== undefined)
    return `${key} is in another region, and \`pick\` provides no mutual TLS; ${advice}`;
  const needsTls = externalAccess && [...loads].some(({ endpoint }) => endpoint.external?.tls);
  return needsTls
    ? `${key} has endpoints that need TLS, which \`pick\` does not provide; ${advice}`
    : undefined;
}

function requestOf({ key, request = {} }: PickOptions): SentRequest {
  const { method = "GET", path = "/", headers = {} } = request;
  const header = (name: string): string =>
    Object.entries(headers).find(([own]) => own.toLowerCase() === name)?.[1] ?? "";
  return { traffic: "http", method, host: header("host"), path, header, key };
}

/** Releases a pick whose caller has stopped waiting. */
function release(pick: Pick): void {
  pick.end("cancelled");
}
