import type { ServerChange } from "../core/plan-changes.ts";
import type { PresentServer } from "../core/server.ts";

/** One HAProxy process, by its runtime API. */
export interface Haproxy {
  /** Where its socket is, for people. */
  readonly name: string;
  /**
   * Tries whether servers can be added to a backend.
   * @throws MeshError that says what to change in haproxy.cfg; UNREACHABLE or TIMEOUT when HAProxy does not answer.
   */
  check(backend: string): Promise<void>;
  /** All servers of a backend. @throws MeshError as `check` does. */
  servers(backend: string): Promise<readonly PresentServer[]>;
  /** @returns why HAProxy refuses it; `undefined` when it is done. @throws MeshError UNREACHABLE or TIMEOUT. */
  change(backend: string, change: ServerChange): Promise<string | undefined>;
}
