import { MeshError } from "../../../shared/core/mesh-error.ts";
import type { Authorizer } from "../../../shared/listener/authorizer.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { ResourceStore, ValueSigner } from "../resources/resource-store.ts";
import { AUTHORITY_KEY } from "./resource-authority-store.ts";

const NOT_JOINED =
  "this replica has no CA in its --state-dir, but its cluster is strict, so it serves no caller; start it with WEIR_JOIN set to a token of `weir token create --role replica`, or put back its `authority` and `replica-key.pem`";

/**
 * Stands in for the CA on a replica that has none, such as after a disk loss. In a strict cluster, this gate rejects
 * all calls and stops the replica.
 */
export class UnjoinedReplicaGate implements Authorizer, ValueSigner {
  #isStrict = false;

  follow(store: ResourceStore, log: Log, end: (reason: string) => void): void {
    const recheck = (): void => {
      if (this.#isStrict || !saysStrict(store.history.get(AUTHORITY_KEY)?.spec)) return;
      this.#isStrict = true;
      log.error({}, NOT_JOINED);
      end(NOT_JOINED);
    };
    store.watch((key) => key === AUTHORITY_KEY && recheck());
    recheck();
  }

  refusal(): string | undefined {
    return this.#isStrict ? NOT_JOINED : undefined;
  }

  /** Rejects writes in a strict cluster. A write may have been authorised before this replica learned the mode. */
  sign(): undefined {
    if (this.#isStrict) throw new MeshError("PERMISSION_DENIED", NOT_JOINED);
  }

  accepts(): boolean {
    return true;
  }
}

/**
 * Reads the mode unverified, because this replica has no root. A NATS client that can forge the mode already controls
 * an unprotected cluster.
 */
function saysStrict(spec = "{}"): boolean {
  try {
    return JSON.parse(JSON.parse(spec).body).mode === "strict";
  } catch {
    return false;
  }
}
