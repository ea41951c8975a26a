import type { ServerChange } from "./core/plan-changes.ts";
import type { ObservedServer } from "./core/server.ts";

/** The runtime API of one HAProxy process. */
export interface HaproxyRuntimeApi {
  /** The socket address, for messages. */
  readonly name: string;
  /**
   * Tests whether servers can be added to a backend.
   * @throws MeshError that names the needed haproxy.cfg change; UNREACHABLE or TIMEOUT if HAProxy does not respond.
   */
  check(backend: string): Promise<void>;
  /** @throws MeshError as `check` does. */
  servers(backend: string): Promise<readonly ObservedServer[]>;
  /** @returns HAProxy's reason for a rejection, or `undefined`. @throws MeshError UNREACHABLE or TIMEOUT. */
  change(backend: string, change: ServerChange): Promise<string | undefined>;
}
