import type { ControlPlane } from "../../src/apps/control-plane/start.ts";
import type {
  AttachListener,
  AttachSession,
  AttachSource,
  LeaseIdentifier,
  Registration,
  RegistrationResult,
} from "../../src/client/attach-source.ts";
import type { OpenAttachSession } from "../../src/registry/attach-sessions.ts";
import type { AttachSink, SessionNoticeKind } from "../../src/registry/attach-sink.ts";
import type { RegisterInput } from "../../src/registry/core/admission.ts";
import { DEFAULT_LEASE_MS, renewIntervalMs } from "../../src/registry/core/lease.ts";
import type { LeaseKey } from "../../src/registry/core/registry.ts";
import { decodeLeaseToken } from "../../src/registry/wire/lease-token.ts";
import { MeshError } from "../../src/shared/core/mesh-error.ts";
import {
  type InstanceId,
  type RegistrationId,
  serviceKey,
  splitServiceKey,
} from "../../src/shared/core/names.ts";
import type { ValidInstance } from "../../src/shared/core/validate-instance.ts";
import { grpcCode } from "../../src/shared/grpc/status.ts";
import { aLeaseToken } from "../support/registry/lease-token.ts";
import type { ServerStreamHandlers, SimStreamConnection } from "./connection.ts";
import type { SimNetwork } from "./network.ts";
import type { SimProcess } from "./sim-process.ts";

export interface AttachObserver {
  /** Called for each message of a session. Any message shows that the session's instances are alive. */
  heard(end: AttachServerEnd): void;
  /** @param wanted the id that the client sent. It differs from `registrationId` when a superseded process returns. */
  registered(end: AttachServerEnd, registrationId: string, wanted: string): void;
  announced(session: OpenAttachSession): void;
  /** Called when an instance has been deregistered and the confirmation is sent to the client. */
  out(registrationId: string): void;
}

/** The server's end of one Attach session: what the gRPC handler does, without gRPC. */
export class AttachServerEnd implements ServerStreamHandlers, AttachSink {
  readonly connection: SimStreamConnection;
  listener: AttachListener | undefined;
  heardAtMs = 0;
  isOpen = true;
  readonly #plane: ControlPlane;
  readonly #observer: AttachObserver;
  #session: OpenAttachSession | undefined;

  constructor(plane: ControlPlane, connection: SimStreamConnection, observer: AttachObserver) {
    this.#plane = plane;
    this.connection = connection;
    this.#observer = observer;
  }

  hello(clientId: string): void {
    try {
      this.#session = this.#plane.replica.attach(clientId, this);
    } catch (error) {
      this.#fail(error);
      return;
    }
    const welcome = {
      sessionId: this.#session.id,
      replicaId: this.#plane.replica.replicaId,
      renewIntervalMs: renewIntervalMs(DEFAULT_LEASE_MS),
      replicas: [],
    };
    this.connection.answer(() => this.listener?.welcome(welcome));
  }

  message(step: (session: OpenAttachSession) => void): void {
    this.#observer.heard(this);
    try {
      if (this.#session !== undefined) step(this.#session);
    } catch (error) {
      this.#fail(error);
    }
  }

  register(session: OpenAttachSession, requestId: number, batch: readonly Registration[]): void {
    const results = batch.map((registration): RegistrationResult => {
      try {
        const { instance, firstRegisteredHlc } = session.register(inputOf(registration));
        const { registrationId, generation, leaseMs } = instance;
        this.#observer.registered(this, registrationId, registration.instance.registrationId);
        return {
          kind: "accepted",
          registrationId,
          generation,
          leaseToken: aLeaseToken(registrationId, firstRegisteredHlc),
          renewIntervalMs: renewIntervalMs(leaseMs),
        };
      } catch (error) {
        if (!(error instanceof MeshError)) throw error;
        const { code, message } = error;
        return { kind: "refused", code: grpcCode(code), reason: code, message };
      }
    });
    session.flush();
    const isShared = this.isShared(session);
    this.connection.answer(() => this.listener?.registered(requestId, results, !isShared));
  }

  isShared(session: OpenAttachSession): boolean {
    const { isShared } = session;
    if (isShared) this.#observer.announced(session);
    return isShared;
  }

  answerDeregistered(
    requestId: number,
    leases: readonly LeaseIdentifier[],
    results: readonly ("removed" | "not-found" | "superseded")[],
  ): void {
    for (const [i, { registrationId }] of leases.entries()) {
      if (results[i] === "removed") this.#observer.out(registrationId);
    }
    this.connection.answer(() => this.listener?.deregistered(requestId));
  }

  notice(lease: LeaseKey, kind: SessionNoticeKind, detail: string): void {
    const { instanceId, registrationId } = lease;
    const name = { ...splitServiceKey(lease.service), instanceId, registrationId };
    this.connection.answer(() => this.listener?.notice({ lease: name, kind, detail }));
  }

  drain(retryAfterMs: number, moveTo: string): void {
    this.connection.answer(() => this.listener?.drain(retryAfterMs, [], moveTo));
  }

  end(): void {
    this.connection.endServer();
  }

  halfClosed(): void {
    this.connection.endServer();
  }

  writable(): void {}

  closed(): void {
    this.isOpen = false;
    this.#session?.closed();
  }

  #fail(error: unknown): void {
    if (!(error instanceof MeshError)) throw error;
    this.connection.endServer(error);
  }
}

function inputOf({ defaults, leaseToken, ...sent }: Registration): RegisterInput {
  // Simulated clients only send the valid instances from the plan.
  const instance = sent.instance as ValidInstance;
  const { unansweredMs } = sent;
  if (leaseToken.length === 0) return { instance, defaults, ...(unansweredMs && { unansweredMs }) };
  const token = decodeLeaseToken(leaseToken);
  if (token.registrationId !== instance.registrationId) return { instance, defaults };
  return { instance, defaults, firstRegisteredHlc: token.firstRegisteredHlc };
}

export function simAttachSource(
  network: SimNetwork,
  process: SimProcess,
  changed: (registration: Registration) => Registration,
): AttachSource {
  return {
    open({ address }, { clientId }, listener) {
      const connection = network.connect(process, address, "attach");
      connection.listen({ ended: (end) => listener.end(end) });
      connection.send((end) => {
        const server = end as AttachServerEnd;
        server.listener = listener;
        server.hello(clientId);
      });
      return clientEnd(connection, changed);
    },
  };
}

function clientEnd(
  connection: SimStreamConnection,
  changed: (registration: Registration) => Registration,
): AttachSession {
  const send = (step: (end: AttachServerEnd, session: OpenAttachSession) => void): void =>
    connection.send((end) => {
      const server = end as AttachServerEnd;
      server.message((session) => step(server, session));
    });
  return {
    register(requestId, registrations) {
      const batch = registrations.map(changed);
      send((end, session) => end.register(session, requestId, batch));
    },
    beat: () =>
      send((end, session) => {
        session.beat();
        const isShared = end.isShared(session);
        connection.answer(() => end.listener?.beat(!isShared));
      }),
    health: (reports) =>
      send((_, session) => {
        for (const { lease, health } of reports) session.setHealth(keyOf(lease), health);
        session.flush();
      }),
    deregister: (requestId, leases) =>
      send((end, session) => {
        session.deregister(leases.map(keyOf)).then(
          (results) => end.answerDeregistered(requestId, leases, results),
          (error: unknown) => connection.endServer(error as MeshError),
        );
      }),
    close: () => connection.closeClient(),
  };
}

function keyOf({ namespace, service, instanceId, registrationId }: LeaseIdentifier): LeaseKey {
  return {
    service: serviceKey(namespace, service),
    instanceId: instanceId as InstanceId,
    registrationId: registrationId as RegistrationId,
  };
}
