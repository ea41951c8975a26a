import type { IncomingMessage } from "node:http";
import { Backoff } from "../core/backoff.ts";
import type { Random } from "../core/random.ts";
import type { Log } from "../log/log.ts";
import type { Clock } from "../timing/clock.ts";
import {
  hasHttpStatus,
  type KubeApiConnection,
  type KubernetesListPage,
  type KubernetesStatus,
  kubernetesQueryPath,
  statusError,
} from "./api-connection.ts";
import { type KubernetesKind, type KubernetesObject, objectKey } from "./core/object.ts";
import type { FollowedObjects, FollowOptions } from "./kubernetes-api-types.ts";

/** The server-side timeout of a watch. A watch that stays silent for longer has lost its connection. */
const WATCH_S = 20;
const WATCH_SILENCE_MS = (WATCH_S + 5) * 1_000;
/** A watch that ends sooner than this without events is restarted only after a backoff. */
const SHORT_WATCH_MS = 1_000;
const BACKOFF = { minMs: 100, baseMs: 200, capMs: 5_000 };

export interface ObjectFollowerDeps {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
}

type WatchEvent<T> =
  | { readonly type: "ADDED" | "MODIFIED" | "DELETED" | "BOOKMARK"; readonly object: T }
  | { readonly type: "ERROR"; readonly object: KubernetesStatus };

/**
 * Mirrors the objects of one kind by list and watch. Lists again after a failure, because a server with a restored etcd
 * accepts any resource version and would send only later changes.
 */
export class ObjectFollower<Given extends KubernetesObject, Kept> implements FollowedObjects<Kept> {
  readonly objects = new Map<string, Kept>();
  isListed = false;
  isUnknownKind = false;
  isForbidden = false;
  problem: string | undefined = "not listed yet";
  readonly #kind: KubernetesKind;
  readonly #options: FollowOptions<Given, Kept>;
  readonly #deps: ObjectFollowerDeps & { readonly connection: KubeApiConnection };
  readonly #backoff: Backoff;
  /** The resource version of each object, so that a repeated list reports only changed objects. */
  readonly #versions = new Map<string, string | undefined>();
  readonly #stopped = new AbortController();
  readonly #request = { signal: this.#stopped.signal, isRepeatedByCaller: true };
  #version: string | undefined;
  #reported: string | undefined;
  #cancelRetry: (() => void) | undefined;

  constructor(
    kind: KubernetesKind,
    options: FollowOptions<Given, Kept>,
    deps: ObjectFollowerDeps & { readonly connection: KubeApiConnection },
  ) {
    this.#kind = kind;
    this.#options = options;
    this.#deps = deps;
    this.#backoff = new Backoff(deps.random, BACKOFF);
    void this.#run();
  }

  stop(): void {
    this.#stopped.abort();
    this.#cancelRetry?.();
  }

  async #run(): Promise<void> {
    const { clock, connection } = this.#deps;
    let retryAfterMs = 0;
    try {
      for (let isUseful = true; isUseful;) {
        this.#version ??= await this.#list();
        const [version, startMs] = [this.#version, clock.nowMs()];
        await this.#watch();
        isUseful = this.#version !== version || clock.nowMs() - startMs >= SHORT_WATCH_MS;
        if (isUseful) this.#backoff.reset();
        if (this.#version === version && (await this.#isBehind())) this.#version = undefined;
      }
    } catch (error) {
      if (!this.#stopped.signal.aborted) this.#failed(error);
      retryAfterMs = connection.failure(error).detail.retryAfterMs ?? 0;
    }
    if (this.#stopped.signal.aborted) return;
    this.#cancelRetry = clock.after(retryAfterMs + this.#backoff.nextMs(), () => void this.#run());
  }

  async #list(): Promise<string> {
    const { signal } = this.#stopped;
    const missing = new Set(this.objects.keys());
    let version = "";
    for await (const page of this.#deps.connection.pages<Given>(
      this.#kind,
      this.#options,
      this.#request,
    )) {
      for (const object of page.items ?? []) missing.delete(this.#put(object));
      version = page.metadata.resourceVersion;
    }
    signal.throwIfAborted();
    for (const key of missing) this.#delete(key);
    this.isListed = true;
    this.isUnknownKind = false;
    this.problem = undefined;
    this.#notify(() => this.#options.onListed?.());
    return version;
  }

  async #watch(): Promise<void> {
    const { connection, log } = this.#deps;
    const path = kubernetesQueryPath(this.#kind, this.#options, {
      watch: "true",
      allowWatchBookmarks: "true",
      resourceVersion: this.#version,
      timeoutSeconds: String(WATCH_S),
    });
    const { signal } = this.#stopped;
    const as = this.#options.isMetadataOnly ? "PartialObjectMetadata" : undefined;
    const response = await connection.open({
      ...this.#request,
      path,
      as,
      silenceMs: WATCH_SILENCE_MS,
    });
    if (this.#reported !== undefined)
      log.info({ kind: this.#kind.plural }, "watching Kubernetes again");
    this.problem = undefined;
    this.isForbidden = false;
    this.#reported = undefined;
    for await (const line of linesOf(response)) {
      signal.throwIfAborted();
      const event = JSON.parse(line) as WatchEvent<Given>;
      if (event.type === "ERROR") throw statusError(event.object);
      if (event.type === "DELETED") this.#delete(objectKey(event.object.metadata));
      else if (event.type !== "BOOKMARK") this.#put(event.object);
      this.#version = event.object.metadata.resourceVersion;
    }
  }

  /** Whether the server's resource version went backwards, as after an etcd restore that broke no connection. */
  async #isBehind(): Promise<boolean> {
    const path = kubernetesQueryPath(
      this.#kind,
      { namespace: this.#options.namespace },
      { limit: "1" },
    );
    const request = { ...this.#request, path, as: "PartialObjectMetadataList" };
    const { metadata } = await this.#deps.connection.call<KubernetesListPage<unknown>>(request);
    return Number(metadata.resourceVersion) < Number(this.#version);
  }

  #failed(error: unknown): void {
    const { connection, log } = this.#deps;
    const { message } = connection.failure(error);
    this.isUnknownKind = hasHttpStatus(error, 404);
    this.isForbidden = hasHttpStatus(error, 403);
    // Lists the objects again, except after HTTP 429, because a list would add to the overload.
    if (!hasHttpStatus(error, 429)) this.#version = undefined;
    this.problem = message;
    if (hasHttpStatus(error, 410) || this.isUnknownKind || this.#reported === message) return;
    this.#reported = message;
    log.warn(
      { kind: this.#kind.plural, problem: message },
      "cannot watch Kubernetes; keeping what is known",
    );
  }

  #put(object: Given): string {
    const { resourceVersion } = object.metadata;
    const key = objectKey(object.metadata);
    if (this.objects.has(key) && this.#versions.get(key) === resourceVersion) return key;
    this.#notify(() => {
      const [kept, former] = [this.#options.keep(object), this.objects.get(key)];
      this.objects.set(key, kept);
      this.#versions.set(key, resourceVersion);
      this.#options.onChange?.(key, kept, former);
    });
    return key;
  }

  #delete(key: string): void {
    const former = this.objects.get(key);
    this.#versions.delete(key);
    if (this.objects.delete(key))
      this.#notify(() => this.#options.onChange?.(key, undefined, former));
  }

  /** Runs a listener and logs its error, so that one bad object does not block all later events. */
  #notify(listener: () => void): void {
    try {
      listener();
    } catch (err) {
      this.#deps.log.error(
        { kind: this.#kind.plural, err },
        "cannot handle a change in Kubernetes",
      );
    }
  }
}

/** Yields only complete lines, because a truncated response ends in a partial line. */
async function* linesOf(response: IncomingMessage): AsyncGenerator<string> {
  let rest = "";
  for await (const piece of response.setEncoding("utf8")) {
    const [first = "", ...others] = (piece as string).split("\n");
    const lines = [rest + first, ...others];
    rest = lines.pop() ?? "";
    yield* lines;
  }
}
