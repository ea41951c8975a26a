import type { BindOptions, ListenerSpec } from "../../../shared/listener/listener.ts";

/**
 * One transition from the current configuration to the next. A start is a change from the empty configuration.
 *
 * Each part of the agent compares the two configurations, and registers the steps for its differences. The steps run in the
 * order of the methods below. Until the commit, nothing may affect the running configuration.
 */
export interface ConfigChange {
  readonly bind: BindOptions;
  /** Whether this is the proxy's startup, and not a reload. */
  readonly isStart: boolean;
  /** Throws if the change was cancelled. A step that waits must call it. */
  checkWanted(): void;
  /** Registers a step that may fail, such as binding a port. Such steps run after all calls of `offer`. */
  onPrepare(step: () => unknown): void;
  /** Registers a step that undoes a preparation step if a later preparation step fails. */
  onRollback(step: () => unknown): void;
  /** Registers a step that switches to the new configuration. All such steps run in one event loop turn, and must not fail. */
  onCommit(step: () => void): void;
  /** Registers a step to run after the commit, such as a drain. The next reload waits for the step. */
  onRetire(step: () => unknown): void;
  /** Releases the port of a listener that the new configuration does not need, so that another listener may take it. */
  offer(offer: ReleasedPort): void;
  /**
   * Takes over a port that another listener has released with `offer`.
   * @returns whether the address was released
   * @throws MeshError INVALID_ARGUMENT if the new listener is not allowed to take the port
   */
  inherit(spec: ListenerSpec): boolean;
}

export interface ReleasedPort {
  /** The configured address and the bound address. They differ if a host name was configured. */
  readonly addresses: readonly string[];
  /**
   * For an inbound listener, its service. The listener stays open until the instance has drained, because callers still
   * use the port. Only an instance of the same service may take over the port.
   */
  readonly inboundOf: string | undefined;
  /** Stops the listener. Called at the commit if another listener takes the port; not called for inbound listeners. */
  handOver(): void;
}
