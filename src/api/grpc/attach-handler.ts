import type { handleBidiStreamingCall } from "@grpc/grpc-js";
import {
  type AttachResponse,
  type DeregisterBatch,
  type HealthBatch,
  LeaseResult,
  NoticeKind as NoticeCode,
  type RegisterResult,
} from "../../gen/weir/v1/registry.ts";
import type { AttachSink, SessionNoticeKind } from "../../registry/attach-sink.ts";
import { DEFAULT_LEASE_MS, renewIntervalMs } from "../../registry/core/lease.ts";
import type { InstanceRecord } from "../../registry/core/record.ts";
import type { LeaseKey } from "../../registry/core/registry.ts";
import {
  type RegistrationBatch,
  readRegistration,
  toRegisterResponse,
} from "../../registry/wire/registration.ts";
import { checkBatchLimit } from "../../shared/core/batch-limit.ts";
import { MeshError } from "../../shared/core/mesh-error.ts";
import { splitServiceKey } from "../../shared/core/names.ts";
import type { ReplicaAddress } from "../../shared/grpc/client/destination.ts";
import {
  duplexHandler,
  type OutgoingStream,
  type StreamListener,
} from "../../shared/grpc/server/handler.ts";
import { grpcCode } from "../../shared/grpc/status.ts";
import type { Principal } from "../../shared/listener/authorizer.ts";
import { msToDuration } from "../../shared/wire/duration.ts";
import { healthFromWire } from "../../shared/wire/instance.ts";
import { enumShape } from "../../shared/wire/shape.ts";
import type { AttachSession, RegistryService } from "../registry-service.ts";
import { leaseKeyFromWire, leaseKeysFromWire } from "./lease-keys.ts";
import type { LazyAttachRequest } from "./registry-definition.ts";

/** The maximum length of a client id, which names the session in logs. */
const MAX_CLIENT_ID = 128;

/** Handles `RegistryService.Attach`, where one stream and one heartbeat keep many instances registered. */
export function attachHandler(
  registry: RegistryService,
  peers: () => readonly ReplicaAddress[],
): handleBidiStreamingCall<LazyAttachRequest, AttachResponse> {
  return duplexHandler(
    (stream, { principal }) => new AttachStream(stream, principal, registry, peers),
  );
}

class AttachStream implements AttachSink, StreamListener<LazyAttachRequest> {
  readonly #call: OutgoingStream<AttachResponse>;
  readonly #caller: Principal;
  readonly #registry: RegistryService;
  readonly #peers: () => readonly ReplicaAddress[];
  #session: AttachSession | undefined;
  #beats = 0;

  constructor(
    call: OutgoingStream<AttachResponse>,
    caller: Principal,
    registry: RegistryService,
    peers: () => readonly ReplicaAddress[],
  ) {
    this.#call = call;
    this.#caller = caller;
    this.#registry = registry;
    this.#peers = peers;
  }

  message(request: LazyAttachRequest): void | Promise<void> {
    const { message } = request;
    if (message?.$case === "hello") return this.#hello(message.value.clientId);
    const session = this.#session;
    if (session === undefined) {
      throw new MeshError(
        "PROTOCOL_VIOLATION",
        "the first message of an Attach stream must be `hello`",
      );
    }
    switch (message?.$case) {
      case "register":
        return this.#register(session, message.value);
      case "health":
        return this.#health(session, message.value);
      case "deregister":
        return this.#deregister(session, message.value);
      case "beat":
        session.beat();
        this.#write({
          $case: "beat",
          value: { sequence: BigInt(++this.#beats), unannounced: !session.isShared },
        });
        return;
      default:
        // An unknown message from a newer client still counts as a heartbeat.
        session.beat();
    }
  }

  closed(): void {
    this.#session?.closed();
  }

  notice(lease: LeaseKey, kind: SessionNoticeKind, detail: string): void {
    const { namespace, service } = splitServiceKey(lease.service);
    const { instanceId, registrationId } = lease;
    this.#write({
      $case: "notice",
      value: {
        lease: { namespace, service, instanceId, registrationId },
        kind: NOTICE.write(kind),
        detail,
      },
    });
  }

  drain(retryAfterMs: number, moveTo: string): void {
    const replicas = [...this.#peers()];
    this.#write({
      $case: "drain",
      value: { retryAfter: msToDuration(retryAfterMs), replicas, moveTo },
    });
  }

  end(): void {
    this.#call.end();
  }

  #hello(clientId: string): void {
    if (this.#session !== undefined) {
      throw new MeshError("PROTOCOL_VIOLATION", "`hello` came twice on one Attach stream");
    }
    const name = clientId.replace(/[^\x21-\x7e]/g, "?").slice(0, MAX_CLIENT_ID);
    this.#session = this.#registry.attach(this.#caller, name || "anonymous", this);
    this.#write({
      $case: "welcome",
      value: {
        sessionId: this.#session.id,
        renewInterval: msToDuration(renewIntervalMs(DEFAULT_LEASE_MS)),
        replicaId: this.#registry.replicaId,
        replicas: [...this.#peers()],
      },
    });
  }

  #register(session: AttachSession, { requestId, registrations }: RegistrationBatch): void {
    const results = session.register(registrations, (bytes, i) =>
      readRegistration(bytes, `registrations[${i}]`),
    );
    const value = {
      requestId,
      results: results.map((one) => this.#resultToWire(one)),
      unannounced: !session.isShared,
    };
    this.#write({ $case: "registered", value });
  }

  #resultToWire(result: InstanceRecord | MeshError): RegisterResult {
    if (result instanceof MeshError) {
      const { code, message } = result;
      return { accepted: undefined, code: grpcCode(code), reason: code, message };
    }
    const accepted = toRegisterResponse(result, this.#registry.warningsFor(this.#caller, result));
    return { accepted, code: 0, reason: "", message: "" };
  }

  #health(session: AttachSession, { reports }: HealthBatch): void {
    checkBatchLimit(reports.length, "health.reports");
    session.setHealth(
      reports.map(({ lease, health }, i) => ({
        lease: leaseKeyFromWire(lease, `reports[${i}].lease`),
        health: healthFromWire(health),
      })),
    );
  }

  async #deregister(session: AttachSession, batch: DeregisterBatch): Promise<void> {
    const keys = leaseKeysFromWire(batch.leases, "deregister.leases");
    const results = (await session.deregister(keys)).map((result) => REMOVED[result]);
    this.#write({ $case: "deregistered", value: { requestId: batch.requestId, results } });
  }

  /** Ignores backpressure: each request gets one response, and HTTP/2 flow control limits the requests. */
  #write(message: NonNullable<AttachResponse["message"]>): void {
    this.#call.write({ message });
  }
}

const REMOVED = {
  removed: LeaseResult.LEASE_RESULT_UNSPECIFIED,
  "not-found": LeaseResult.LEASE_RESULT_NOT_FOUND,
  superseded: LeaseResult.LEASE_RESULT_SUPERSEDED,
} as const;

const NOTICE = enumShape(NoticeCode, "NOTICE_KIND", undefined);
