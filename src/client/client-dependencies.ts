import type { ControlPlaneApi } from "../api/control-plane-api.ts";
import type { Random } from "../shared/core/random.ts";
import type { Log } from "../shared/log/log.ts";
import type { NameResolver } from "../shared/network/name-resolver.ts";
import type { Clock } from "../shared/timing/clock.ts";
import type { AttachSource } from "./attach-source.ts";
import type { WatchSource } from "./watch-source.ts";

export interface StreamDependencies {
  readonly softwareVersion: string;
  readonly clock: Clock;
  /** A fast generator that is not cryptographically secure. */
  readonly random: Random;
  readonly log: Log;
  /** Never returns the same id twice. */
  readonly newId: () => string;
  readonly watchSource: WatchSource;
  readonly attachSource: AttachSource;
  /** Whether to also use replicas that servers list but the settings do not. Defaults to `true` without a token. */
  readonly usesListedReplicas?: boolean;
  /** Calls `listener` when this program has a new certificate. @returns a function that unsubscribes. */
  readonly onRenewal?: ((listener: () => void) => () => void) | undefined;
  /** If unset, `watchSource` and `attachSource` resolve host names themselves. */
  readonly nameResolver?: NameResolver;
}

export interface ClientDependencies extends StreamDependencies {
  /** Creates an API client that connects on its first call. @param address `host:port` of one replica */
  readonly openApi: (address: string) => ControlPlaneApi;
}
