import type {
  AgentHello,
  WatchListener,
  WatchSource,
  WatchStream,
} from "../../src/client/watch-source.ts";
import type { WatchUpdate } from "../../src/discovery/core/update.ts";
import type {
  WatchHello,
  WatchService,
  WatchSession,
  WatchSink,
} from "../../src/discovery/watch-service.ts";
import { updateFromWire } from "../../src/discovery/wire/update.ts";
import { WatchResponse } from "../../src/gen/weir/v1/discovery.ts";
import type { LimitShares } from "../../src/routing/core/limits/limit-spec.ts";
import { AGENT_CAPABILITIES } from "../../src/shared/core/capabilities.ts";
import { MeshError } from "../../src/shared/core/mesh-error.ts";
import { type ServiceKey, serviceKey } from "../../src/shared/core/names.ts";
import { REGIONS_CAPABILITY } from "../../src/shared/core/regions.ts";
import type { ServerStreamHandlers, SimStreamConnection } from "./connection.ts";
import type { SimNetwork } from "./network.ts";
import type { SimProcess } from "./sim-process.ts";

/** A replica, or its exports to one region. Reading `watches` may throw a `MeshError`. */
export interface WatchHost {
  readonly watches: Pick<WatchService, "replicaId" | "epoch" | "heartbeatIntervalMs"> & {
    open(hello: WatchHello, sink: WatchSink): WatchSession;
  };
}

/** The server side of a Watch stream. Mirrors the gRPC handler, without gRPC. */
export class WatchServerEnd implements ServerStreamHandlers, WatchSink {
  /** `""` until the agent's first message arrives. */
  agentId = "";
  readonly subscribed = new Set<ServiceKey>();
  readonly connection: SimStreamConnection;
  session: WatchSession | undefined;
  listener: WatchListener | undefined;
  isOpen = true;
  isGoodbye = false;
  readonly #plane: WatchHost;
  readonly #ended: (end: WatchServerEnd) => void;

  constructor(
    plane: WatchHost,
    connection: SimStreamConnection,
    ended: (end: WatchServerEnd) => void,
  ) {
    this.#plane = plane;
    this.connection = connection;
    this.#ended = ended;
  }

  welcome(hello: AgentHello): void {
    this.agentId = hello.agentId;
    const capabilities = [...AGENT_CAPABILITIES, ...(hello.failsOver ? [REGIONS_CAPABILITY] : [])];
    try {
      this.session = this.#plane.watches.open(
        { ...hello, peer: hello.agentId, capabilities },
        this,
      );
    } catch (error) {
      if (!(error instanceof MeshError)) throw error;
      this.end(error);
      return;
    }
    const { replicaId, epoch, heartbeatIntervalMs } = this.#plane.watches;
    const welcome = { replicaId, epoch, heartbeatIntervalMs, replicas: [] };
    this.connection.answer(() => this.listener?.welcome(welcome));
  }

  send(frame: Uint8Array): boolean {
    return this.connection.answer(() => this.listener?.update(decoded(frame)));
  }

  heartbeat(): void {
    this.connection.answer(() => this.listener?.heartbeat());
  }

  limits(limits: LimitShares): void {
    this.connection.answer(() => this.listener?.limits?.(limits));
  }

  drain(retryAfterMs: number, reason: string, moveTo: string): void {
    this.connection.answer(() => this.listener?.drain(retryAfterMs, reason, [], moveTo));
  }

  end(error?: MeshError): void {
    this.connection.endServer(error);
  }

  halfClosed(): void {
    this.isGoodbye = true;
    this.connection.endServer();
  }

  writable(): void {
    this.session?.writable();
  }

  closed(): void {
    this.isOpen = false;
    this.session?.closed(this.isGoodbye);
    this.#ended(this);
  }

  /** Runs a step on the session. A `MeshError` from the step ends the stream. */
  guard(step: (session: WatchSession) => void): void {
    try {
      if (this.session !== undefined) step(this.session);
    } catch (error) {
      if (!(error instanceof MeshError)) throw error;
      this.end(error);
    }
  }
}

function decoded(frame: Uint8Array): WatchUpdate {
  const { message } = WatchResponse.decode(frame);
  if (message?.$case !== "update") throw new Error("a frame holds something else than an update");
  return updateFromWire(message.value);
}

/** Opens Watch streams over the simulated network. */
export function simWatchSource(
  network: SimNetwork,
  process: SimProcess,
  observed: (listener: WatchListener) => WatchListener,
  { sendsStatus = false } = {},
): WatchSource {
  return {
    open({ address }, hello, plain) {
      const listener = observed(plain);
      const connection = network.connect(process, address, "watch");
      connection.listen({ ended: (end) => listener.end(end) });
      connection.send((end) => {
        const server = end as WatchServerEnd;
        server.listener = listener;
        server.welcome(hello);
      });
      return clientEnd(connection, sendsStatus);
    },
  };
}

function clientEnd(connection: SimStreamConnection, sendsStatus: boolean): WatchStream {
  const send = (step: (end: WatchServerEnd, session: WatchSession) => void): void =>
    connection.send((end) => {
      const server = end as WatchServerEnd;
      server.guard((session) => step(server, session));
    });
  return {
    subscribe: (all, subscriptions) =>
      send((end, session) => {
        if (all) session.subscribeAll();
        session.subscribe(subscriptions);
        for (const { namespace, service } of subscriptions)
          end.subscribed.add(serviceKey(namespace, service));
      }),
    unsubscribe: (services) =>
      send((_, session) =>
        session.unsubscribe(services.map((name) => ({ ...name, resume: undefined }))),
      ),
    acknowledge: (acks) => send((_, session) => session.acknowledge(acks)),
    reportInFlight: (reports) => send((_, session) => session.reportInFlight(reports)),
    reportTraffic: (...report) => send((_, session) => session.reportTraffic(...report)),
    reportDemand: (demands) => send((_, session) => session.reportDemand(demands)),
    reportStatus(report) {
      if (sendsStatus) send((_, session) => session.reportStatus?.(report));
    },
    heartbeat: () => send(() => undefined),
    goodbye: () => connection.send((end) => end.halfClosed()),
    close: () => connection.closeClient(),
  };
}
