import type { ServiceKey } from "../../../shared/core/names.ts";
import { ownNamespace, servicesOfIds } from "../../../shared/core/own-namespace.ts";
import type { Principal } from "../../../shared/listener/authorizer.ts";
import { WatchAccessDecisions } from "../rights/decisions.ts";
import type { Guard } from "../rights/guard.ts";
import { LOAD_INTERVAL_MS } from "./load-reports.ts";
import type {
  XdsLoadSession,
  XdsNode,
  XdsService,
  XdsSession,
  XdsSink,
  XdsVariant,
} from "./xds-service.ts";
import type { XdsSessions } from "./xds-sessions.ts";

/** A client needs the `watch` permission for each service that it requests. */
export class XdsAccess implements XdsService {
  readonly loadIntervalMs = LOAD_INTERVAL_MS;
  readonly #guard: Guard;
  readonly #sessions: XdsSessions;

  constructor(guard: Guard, sessions: XdsSessions) {
    this.#guard = guard;
    this.#sessions = sessions;
  }

  open(caller: Principal, sent: XdsNode, variant: XdsVariant, sink: XdsSink): XdsSession {
    this.#guard.checkResources();
    // An agent's workloads each show the certificate of one service, although it lists the agent's other services.
    const services = servicesOfIds([caller.name]);
    const node = { ...sent, namespace: sent.namespace ?? ownNamespace(services) };
    const place = this.#guard.places.of(caller.peer);
    const decisions = new WatchAccessDecisions(this.#guard, caller, (error) => sink.end(error));
    // A denied service must not end the stream, which may carry all services of a process.
    const refusal = (key: ServiceKey): string | undefined => {
      const error = decisions.refusal(key);
      return error && `PERMISSION_DENIED: ${error.message}`;
    };
    const [session, release] = this.#guard.hold(decisions, () =>
      this.#sessions.open(
        { node, variant, peer: caller.peer, place, refusal, service: services[0] },
        sink,
      ),
    );
    return {
      request: (request) => session.request(request),
      writable: () => session.writable(),
      closed(isByClient) {
        release();
        session.closed(isByClient);
      },
    };
  }

  openLoads(caller: Principal, sink?: Pick<XdsSink, "sendAway">): XdsLoadSession {
    const mayWatch = (key: ServiceKey): boolean =>
      this.#guard.refusal(caller, "watch", key) === undefined;
    const stream = { caller, isUnchanged: () => true, end: () => sink?.sendAway() };
    const [session, release] = this.#guard.hold(stream, () =>
      this.#sessions.openLoads(caller.peer, mayWatch, sink),
    );
    return {
      reported: (loads) => session.reported(loads),
      closed() {
        release();
        session.closed();
      },
    };
  }
}
