import type { BindOptions } from "../../../../ports/listener.ts";

/**
 * One transition from the current configuration to the next. A start is a change from the empty configuration.
 *
 * Each part of the agent compares the two configurations, and registers the steps for its differences. The steps run in the
 * order of the methods below. Until the commit, nothing may affect the running configuration.
 */
export interface Change {
  /** Options for every listener that this change opens. */
  readonly bind: BindOptions;
  /** Whether this change starts the proxy, instead of reloading it. */
  readonly isStart: boolean;
  /** Registers a step that may fail, such as binding a port. It runs after all parts have offered their ports. */
  onPrepare(step: () => unknown): void;
  /** Registers how to undo a preparation if a later one fails. */
  onRollback(step: () => unknown): void;
  /** Registers a step that switches to the new configuration. All such steps run in one event loop turn, and must not fail. */
  onCommit(step: () => void): void;
  /** Registers work that follows the commit, such as the drain of a removed instance. The next change waits for it. */
  onRetire(step: () => unknown): void;
  /**
   * Declares that the new configuration no longer needs a listener, so that another listener may take its port.
   * @param handOver stops the listener; called at the commit if its port was inherited
   */
  offer(address: string, handOver: () => void): void;
  /** Takes an offered port. @returns whether the address belongs to an offered listener */
  inherit(address: string): boolean;
}
