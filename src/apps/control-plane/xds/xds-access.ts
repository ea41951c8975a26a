import { MeshError } from "../../../core/model/mesh-error.ts";
import type { ServiceKey } from "../../../core/model/names.ts";
import type { Principal } from "../../../ports/authorizer.ts";
import type { Guard } from "../access/guard.ts";
import { LOAD_INTERVAL_MS } from "./load-reports.ts";
import type {
  XdsLoadSession,
  XdsNode,
  XdsService,
  XdsSession,
  XdsSink,
  XdsVariant,
} from "./ports/xds-service.ts";
import type { XdsSessions } from "./xds-sessions.ts";

/** xDS with access checks: each service that a client asks for needs its right to watch it. */
export class XdsAccess implements XdsService {
  readonly loadIntervalMs = LOAD_INTERVAL_MS;
  readonly #guard: Guard;
  readonly #sessions: XdsSessions;

  constructor(guard: Guard, sessions: XdsSessions) {
    this.#guard = guard;
    this.#sessions = sessions;
  }

  open(caller: Principal, node: XdsNode, variant: XdsVariant, sink: XdsSink): XdsSession {
    const refusal = (key: ServiceKey): string | undefined => this.#refusal(caller, key);
    return this.#sessions.open({ node, variant, peer: caller.peer, refusal }, sink);
  }

  openLoads(caller: Principal, sink?: Pick<XdsSink, "sendAway">): XdsLoadSession {
    const mayWatch = (key: ServiceKey): boolean => this.#refusal(caller, key) === undefined;
    return this.#sessions.openLoads(caller.peer, mayWatch, sink);
  }

  /** One stream may carry the services of a whole process: a refusal must not end it. */
  #refusal(caller: Principal, key: ServiceKey): string | undefined {
    try {
      this.#guard.allow(caller, "watch", key);
      return undefined;
    } catch (error) {
      if (error instanceof MeshError) return `PERMISSION_DENIED: ${error.message}`;
      throw error;
    }
  }
}
