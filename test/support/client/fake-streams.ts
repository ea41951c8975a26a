import type {
  AttachListener,
  AttachSession,
  AttachSource,
  LeaseIdentifier,
  Registration,
} from "../../../src/client/attach-source.ts";
import type {
  AgentHello,
  ServiceName,
  ServiceSubscription,
  WatchListener,
  WatchSource,
  WatchStream,
} from "../../../src/client/watch-source.ts";
import type { InFlightReport, ResourceAck } from "../../../src/discovery/core/update.ts";
import type { Health } from "../../../src/shared/core/instance.ts";
import type { Destination } from "../../../src/shared/grpc/client/destination.ts";
import type { StreamEnd } from "../../../src/shared/grpc/stream-end.ts";
import type { Log } from "../../../src/shared/log/log.ts";
import type { ServiceTraffic } from "../../../src/telemetry/core/traffic-report.ts";

/** Builds a `StreamEnd` with the given status code and empty details. */
export function streamEnd(code: number, more: Partial<StreamEnd> = {}): StreamEnd {
  return { code, reason: "", message: "", retryAfterMs: undefined, ...more };
}

/** A fake Watch stream. The test acts as the server. */
export class FakeWatchStream implements WatchStream {
  readonly address: string;
  readonly listener: WatchListener;
  /** All messages written, in order. */
  readonly written: string[] = [];
  readonly subscribed: (ServiceSubscription | "all")[] = [];
  /** The names of the unsubscribed services. */
  readonly unsubscribed: string[] = [];
  readonly acks: ResourceAck[] = [];
  readonly reports: InFlightReport[] = [];
  readonly traffic: ServiceTraffic[] = [];
  isClosed = false;

  constructor(address: string, listener: WatchListener) {
    this.address = address;
    this.listener = listener;
  }

  welcome(epoch = 1): void {
    this.listener.welcome({ replicaId: "r1", epoch, heartbeatIntervalMs: 10_000, replicas: [] });
  }

  subscribe(all: boolean, subscriptions: readonly ServiceSubscription[]): void {
    this.written.push("subscribe");
    if (all) this.subscribed.push("all");
    this.subscribed.push(...subscriptions);
  }

  unsubscribe(services: readonly ServiceName[]): void {
    this.written.push("unsubscribe");
    this.unsubscribed.push(...services.map(({ service }) => service));
  }

  acknowledge(acks: readonly ResourceAck[]): void {
    this.written.push("ack");
    this.acks.push(...acks);
  }

  reportTraffic(traffic: readonly ServiceTraffic[]): void {
    this.traffic.push(...traffic);
  }

  reportInFlight(reports: readonly InFlightReport[]): void {
    this.written.push("in-flight");
    this.reports.push(...reports);
  }

  heartbeat(sequence: number): void {
    this.written.push(`heartbeat ${sequence}`);
  }

  goodbye(): void {
    this.written.push("goodbye");
    this.listener.end(streamEnd(0));
  }

  close(): void {
    this.isClosed = true;
  }
}

export class FakeWatchSource implements WatchSource {
  readonly streams: FakeWatchStream[] = [];
  readonly hellos: AgentHello[] = [];

  open({ address }: Destination, hello: AgentHello, listener: WatchListener): FakeWatchStream {
    this.hellos.push(hello);
    const stream = new FakeWatchStream(address, listener);
    this.streams.push(stream);
    return stream;
  }

  get last(): FakeWatchStream {
    const stream = this.streams.at(-1);
    if (stream === undefined) throw new Error("no stream was opened");
    return stream;
  }
}

/** A fake Attach session. The test acts as the server. */
export class FakeAttachSession implements AttachSession {
  readonly listener: AttachListener;
  readonly batches: { requestId: number; registrations: readonly Registration[] }[] = [];
  readonly healths: { lease: LeaseIdentifier; health: Health }[] = [];
  readonly deregistered: LeaseIdentifier[] = [];
  /** Registrations and deregistrations, in order. */
  readonly calls: string[] = [];
  beats = 0;
  isClosed = false;
  answersGoodbye = true;

  constructor(listener: AttachListener) {
    this.listener = listener;
  }

  welcome(): void {
    const more = { renewIntervalMs: 5_000, replicas: [] };
    this.listener.welcome({ sessionId: "s1", replicaId: "r1", ...more });
  }

  /** Accepts all registrations of the last batch. */
  accept(token = "token", renewIntervalMs = 5_000, isUnannounced = false): void {
    const batch = this.batches.at(-1);
    if (batch === undefined) throw new Error("nothing was registered");
    this.listener.registered(
      batch.requestId,
      batch.registrations.map(({ instance: { registrationId, generation } }) => ({
        kind: "accepted" as const,
        registrationId,
        generation,
        leaseToken: Buffer.from(token),
        renewIntervalMs,
      })),
      isUnannounced,
    );
  }

  register(requestId: number, registrations: readonly Registration[]): void {
    const ids = registrations.map(({ instance }) => instance.registrationId);
    this.calls.push(`register ${ids.join(" ")}`);
    this.batches.push({ requestId, registrations });
  }

  beat(): void {
    this.beats++;
  }

  health(reports: readonly { readonly lease: LeaseIdentifier; readonly health: Health }[]): void {
    this.healths.push(...reports);
  }

  deregister(requestId: number, leases: readonly LeaseIdentifier[]): void {
    this.calls.push(`deregister ${leases.map((lease) => lease.registrationId).join(" ")}`);
    this.deregistered.push(...leases);
    if (this.answersGoodbye) this.listener.deregistered(requestId);
  }

  close(): void {
    this.isClosed = true;
  }
}

export class FakeAttachSource implements AttachSource {
  readonly sessions: FakeAttachSession[] = [];

  open(_to: Destination, _hello: unknown, listener: AttachListener): FakeAttachSession {
    const session = new FakeAttachSession(listener);
    this.sessions.push(session);
    return session;
  }

  get last(): FakeAttachSession {
    const session = this.sessions.at(-1);
    if (session === undefined) throw new Error("no session was opened");
    return session;
  }
}

/** Records log lines as `level: message`. */
export class FakeLog implements Log {
  readonly lines: string[] = [];

  debug(_fields: object, message: string): void {
    this.lines.push(`debug: ${message}`);
  }

  info(_fields: object, message: string): void {
    this.lines.push(`info: ${message}`);
  }

  warn(_fields: object, message: string): void {
    this.lines.push(`warn: ${message}`);
  }

  error(_fields: object, message: string): void {
    this.lines.push(`error: ${message}`);
  }

  linesWith(text: string): string[] {
    return this.lines.filter((line) => line.includes(text));
  }
}

/** Returns a destination that needs no name resolution. */
export function destinationAt(address: string): Destination {
  return { name: address, address };
}
