import { DISCONNECT_GRACE_MS } from "../../discovery/core/drain-state/drain-barrier.ts";
import { errorMessage } from "../../shared/core/mesh-error.ts";
import type { Log } from "../../shared/log/log.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import { waitForEvent } from "../../shared/timing/wait-for-event.ts";
import { planChanges, type ServerChange } from "./core/plan-changes.ts";
import { type HaproxyServer, isOwnServer, type ObservedServer } from "./core/server.ts";
import type { HaproxyRuntimeApi } from "./haproxy.ts";

/** The polling interval. A restarted HAProxy has no servers for up to this long. */
const POLL_MS = 100;

/** The shorter polling interval after a change, so that a completed drain is detected quickly. */
const POLL_AGAIN_MS = 20;

/** The old process runs until its last connection ends, and the runtime API does not show it. */
const RELOAD_MENTIONED_MS = 3_600_000;

export interface WantedServers {
  readonly servers: readonly HaproxyServer[];
  /** Whether a Weir-managed server that is not in `servers` may be removed. */
  mayRemove(name: string): boolean;
}

export interface BackendReconcilerOptions {
  readonly haproxy: HaproxyRuntimeApi;
  readonly backend: string;
  readonly wanted: () => Promise<WantedServers>;
  readonly clock: Clock;
  readonly log: Log;
  readonly onPoll: () => void;
}

export class BackendReconciler {
  readonly #options: BackendReconcilerOptions;
  /** The servers from the last poll, by name; `undefined` before the first response. */
  #present: Map<string, ObservedServer> | undefined;
  #answeredAtMs: number;
  /** Until this time, the old process of a reloaded HAProxy may still be completing requests. */
  #formerUntilMs = Number.NEGATIVE_INFINITY;
  #waiting: (() => void)[] = [];
  #wake: () => void = () => undefined;
  #isWoken = false;
  #isStopped = false;
  /** The last problem that was logged. */
  #problem = "";

  constructor(options: BackendReconcilerOptions) {
    this.#options = options;
    this.#answeredAtMs = options.clock.nowMs();
  }

  /** Polls until `stop` is called. HAProxy keeps its servers afterwards. */
  async run(): Promise<void> {
    while (!this.#isStopped) {
      this.#isWoken = false;
      const delayMs = await this.#poll();
      this.#options.onPoll();
      await this.#pause(delayMs);
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.changed();
  }

  /** Triggers an immediate poll. Call this method when the desired servers change. */
  changed(): void {
    this.#isWoken = true;
    this.#wake();
  }

  /** Resolves when HAProxy has the currently desired servers, or has been unreachable for `DISCONNECT_GRACE_MS`. */
  applied(): Promise<void> {
    this.changed();
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  /** The number of requests that HAProxy may have in flight to a server; at least 1 while the server exists. */
  requestsTo(name: string): number {
    if (this.#present === undefined) return 1;
    const server = this.#present.get(name);
    if (server !== undefined) return Math.max(1, server.requests);
    return this.#options.clock.nowMs() < this.#formerUntilMs ? 1 : 0;
  }

  /** Explains a count that does not stand for requests. With a count of 0, it says what could not be verified. */
  reasonFor(names: readonly string[]): string | undefined {
    const nowMs = this.#options.clock.nowMs();
    if (this.#present === undefined || nowMs - this.#answeredAtMs >= DISCONNECT_GRACE_MS)
      return "HAProxy does not answer on its socket, and may still use the instance";
    const servers = names.flatMap((name) => this.#present?.get(name) ?? []);
    if (servers.some(({ requests }) => requests > 0)) return undefined;
    if (servers.length > 0) return "HAProxy has not removed the server yet";
    return nowMs < this.#formerUntilMs + RELOAD_MENTIONED_MS
      ? "HAProxy was reloaded, and its old process may still have requests or connections"
      : undefined;
  }

  /** @returns the delay until the next poll, in milliseconds */
  async #poll(): Promise<number> {
    const { haproxy, backend, wanted } = this.#options;
    const waiting = this.#waiting;
    this.#waiting = [];
    try {
      const { servers, mayRemove } = await wanted();
      const all = await haproxy.servers(backend);
      const present = all.filter(({ name }) => isOwnServer(name));
      this.#saw(present);
      const names = new Set(servers.map(({ name }) => name));
      const known = present.filter(({ name }) => names.has(name) || mayRemove(name));
      const changes = planChanges(servers, known);
      const refusal = await this.#apply(changes);
      this.#report(refusal ?? "");
      if (refusal === undefined) for (const resolve of waiting) resolve();
      else this.#waiting.unshift(...waiting);
      return changes.length === 0 || refusal !== undefined ? POLL_MS : POLL_AGAIN_MS;
    } catch (error) {
      this.#waiting.unshift(...waiting);
      this.#failed(errorMessage(error));
      return POLL_MS;
    }
  }

  /** @returns HAProxy's reason for the first rejected change, if any */
  async #apply(changes: readonly ServerChange[]): Promise<string | undefined> {
    const { haproxy, backend } = this.#options;
    const refusals = new Map<string, string>();
    for (const change of changes) {
      const { action, server } = change;
      if (refusals.has(server.name)) continue;
      if (action === "ready") this.#present?.set(server.name, asAdded(server));
      const refusal = await haproxy.change(backend, change);
      // A rejected deletion is no error: a server that still has requests or connections is deleted later.
      if (refusal !== undefined && action !== "delete") refusals.set(server.name, refusal);
    }
    return refusals.values().next().value;
  }

  #saw(servers: readonly ObservedServer[]): void {
    const { clock, log, haproxy, backend } = this.#options;
    this.#answeredAtMs = clock.nowMs();
    const former = [...(this.#present?.values() ?? [])];
    const hadRequests = former.some(({ state, requests }) => state === "ready" || requests > 0);
    if (servers.length === 0 && hadRequests) {
      this.#formerUntilMs = clock.nowMs() + DISCONNECT_GRACE_MS;
      const fields = { haproxy: haproxy.name, backend, servers: former.length };
      log.info(fields, "HAProxy was restarted or reloaded: it gets its servers again");
    }
    this.#present = new Map(servers.map((server) => [server.name, server]));
  }

  #failed(message: string): void {
    this.#report(message);
    if (this.#options.clock.nowMs() - this.#answeredAtMs < DISCONNECT_GRACE_MS) return;
    this.#present = new Map();
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  /** Logs each problem once, and logs the recovery. */
  #report(problem: string): void {
    if (problem === this.#problem) return;
    this.#problem = problem;
    const { log, haproxy, backend } = this.#options;
    const fields = { haproxy: haproxy.name, backend };
    if (problem === "") log.info(fields, "HAProxy has all servers again");
    else log.error({ ...fields, problem }, "HAProxy keeps the servers that it has; trying again");
  }

  async #pause(delayMs: number): Promise<void> {
    if (this.#isWoken) return;
    await waitForEvent(this.#options.clock, delayMs, (wake) => {
      this.#wake = wake;
    });
  }
}

/** Represents a newly ready server, which can receive requests before the next poll lists it. */
function asAdded(server: HaproxyServer): ObservedServer {
  return { ...server, state: "ready", isUp: true, requests: 0, sinceSeconds: 0 };
}
