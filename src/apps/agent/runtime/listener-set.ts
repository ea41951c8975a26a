import { hasPortChanged, portOf, withoutPort } from "../../../shared/core/host-port.ts";
import type { ListenerSpec, OpenListener } from "../../../shared/listener/listener.ts";
import type { ConfigChange } from "./change.ts";

/** How long a closed listener keeps idle connections. It is short, so that clients notice if the port stays closed. */
export const IDLE_GRACE_MS = 1_000;

/** A group of listeners kept in sync with the configuration. A listener is kept while its key and address are unchanged. */
export class ListenerSet {
  readonly #graceMs: () => number;
  readonly #idleGraceMs: () => number | undefined;
  #open = new Map<string, OpenListener>();
  #specs: ReadonlyMap<string, ListenerSpec> = new Map();
  #prepared: ReadonlyMap<string, OpenListener> = new Map();
  /** Listeners that accept no more connections, but still have open ones. */
  readonly #closing = new Set<Promise<void>>();
  readonly #stopped = new WeakSet<OpenListener>();

  /** @param graceMs how long the connections of a closed listener may stay open */
  constructor(
    graceMs: () => number = () => 0,
    idleGraceMs: () => number | undefined = () => undefined,
  ) {
    this.#idleGraceMs = idleGraceMs;
    this.#graceMs = graceMs;
  }

  /** The bound addresses by key, in the order of the configuration. */
  get addresses(): Map<string, string> {
    return new Map(Array.from(this.#open, ([key, { address }]) => [key, address]));
  }

  /** The address of a listener that the start or reload in progress has already opened or kept. */
  preparedAddress(key: string): string | undefined {
    return this.#prepared.get(key)?.address;
  }

  /** Opens the listeners that are new in `specs`, and closes those that `specs` no longer contains at the commit. */
  prepare(specs: readonly ListenerSpec[], change: ConfigChange): void {
    const kept = new Map(specs.map((spec) => [spec.key, this.#reusable(spec)]));
    const removed = [...this.#open].filter(([key, listener]) => kept.get(key) !== listener);
    this.#offer(removed, change);
    const next = new Map<string, OpenListener>();
    this.#prepared = next;
    for (const spec of specs)
      change.onPrepare(async () =>
        next.set(spec.key, kept.get(spec.key) ?? (await open(spec, change))),
      );
    change.onCommit(() => {
      this.#open = next;
      this.#specs = new Map(specs.map((spec) => [spec.key, spec]));
      for (const [, listener] of removed) this.#stop(listener);
    });
  }

  /** Lets new listeners take over this set's ports. Ports that are not taken over stay open until `close`. */
  offer(change: ConfigChange): void {
    this.#offer(
      [...this.#open].filter(([, listener]) => !this.#stopped.has(listener)),
      change,
    );
  }

  drainPlainCallers(): void {
    for (const listener of this.#open.values()) listener.drainPlainCallers?.();
  }

  /** Closes all ports immediately, and resolves when their connections have ended. */
  async close(): Promise<void> {
    for (const listener of this.#open.values()) this.#stop(listener);
    await Promise.all(this.#closing);
  }

  /** Returns the open listener for a spec. A listener that moved to a free port is reused only if `mayMove` is set. */
  #reusable({ key, address, mayMove }: ListenerSpec): OpenListener | undefined {
    const listener = this.#open.get(key);
    if (listener === undefined || this.#specs.get(key)?.address !== address) return undefined;
    return mayMove || !hasPortChanged(address, listener.address) ? listener : undefined;
  }

  #offer(listeners: readonly (readonly [string, OpenListener])[], change: ConfigChange): void {
    for (const [key, listener] of listeners) {
      const { address = "", inboundOf } = this.#specs.get(key) ?? {};
      const configured = `${withoutPort(address)}:${portOf(listener.address)}`;
      change.offer({
        addresses: [configured, listener.address],
        inboundOf,
        handOver: () => this.#stop(listener),
      });
    }
  }

  #stop(listener: OpenListener): void {
    if (this.#stopped.has(listener)) return;
    this.#stopped.add(listener);
    const closed: Promise<void> = listener
      .stop(this.#graceMs(), this.#idleGraceMs() ?? IDLE_GRACE_MS)
      .finally(() => this.#closing.delete(closed));
    this.#closing.add(closed);
  }
}

async function open(spec: ListenerSpec, change: ConfigChange): Promise<OpenListener> {
  const { address, mayMove = false } = spec;
  const listener = await spec.open(address, {
    ...change.bind,
    mayMove,
    inherits: change.inherit(spec),
  });
  change.onRollback(() => listener.stop(0));
  return listener;
}
