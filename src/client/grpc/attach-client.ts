import {
  type AttachRequest,
  type AttachResponse,
  type InstanceNotice,
  NoticeKind,
  type RegisterResult,
  RegistryServiceClient,
} from "../../gen/weir/v1/registry.ts";
import { type ChannelAccess, PLAIN_ACCESS } from "../../shared/grpc/client/channel-access.ts";
import { prepareStream, StreamClient } from "../../shared/grpc/client/stream-client.ts";
import { durationToMs } from "../../shared/wire/duration.ts";
import { defaultsToWire, healthToWire, instanceToWire } from "../../shared/wire/instance.ts";
import type {
  AttachListener,
  AttachNotice,
  AttachSession,
  AttachSource,
  Registration,
  RegistrationResult,
} from "../attach-source.ts";

/** The lease renewal interval if the server specifies none: a third of the default lease. */
const DEFAULT_RENEW_MS = 5_000;

const MAX_UINT32 = 2 ** 32 - 1;

/** The session returned when credentials cannot be used. */
const NOT_OPEN: AttachSession = {
  register() {},
  beat() {},
  health() {},
  deregister() {},
  close() {},
};

/** @param access the credentials; read for each session, so that certificates and tokens can change */
export function grpcAttachSource(access: ChannelAccess = PLAIN_ACCESS): AttachSource {
  return {
    open(destination, hello, listener) {
      const setup = prepareStream(access, destination);
      if ("code" in setup) {
        listener.end(setup);
        return NOT_OPEN;
      }
      const client = new RegistryServiceClient(setup.target, setup.sockets, setup.channel);
      const call = client.attach(setup.metadata);
      const stream = new StreamClient<AttachRequest>(call, client, setup, (end) =>
        listener.end(end),
      );
      call.on("data", (response: AttachResponse) => {
        if (!stream.isOver) receive(response, listener);
      });
      stream.write({ message: { $case: "hello", value: { ...hello } } });
      return attachSession(stream);
    },
  };
}

function receive({ message }: AttachResponse, listener: AttachListener): void {
  switch (message?.$case) {
    case "welcome": {
      const { sessionId, replicaId, renewInterval, replicas } = message.value;
      const renewIntervalMs = durationToMs(renewInterval) || DEFAULT_RENEW_MS;
      listener.welcome({ sessionId, replicaId, renewIntervalMs, replicas });
      return;
    }
    case "registered": {
      const { requestId, results, unannounced } = message.value;
      listener.registered(Number(requestId), results.map(resultFromWire), unannounced);
      return;
    }
    case "deregistered":
      listener.deregistered(Number(message.value.requestId));
      return;
    case "beat":
      listener.beat(message.value.unannounced);
      return;
    case "notice": {
      const notice = noticeFromWire(message.value);
      if (notice !== undefined) listener.notice(notice);
      return;
    }
    case "drain": {
      const { retryAfter, replicas, moveTo } = message.value;
      listener.drain(durationToMs(retryAfter) ?? 0, replicas, moveTo);
      return;
    }
    case undefined:
      // Ignore message types from a newer protocol version.
      return;
  }
}

function resultFromWire({ accepted, code, reason, message }: RegisterResult): RegistrationResult {
  if (accepted === undefined) return { kind: "refused", code, reason, message };
  return {
    kind: "accepted",
    registrationId: accepted.registrationId,
    generation: Number(accepted.generation),
    leaseToken: accepted.leaseToken,
    renewIntervalMs: durationToMs(accepted.renewInterval) || DEFAULT_RENEW_MS,
    ...(accepted.warnings.length > 0 && { warnings: accepted.warnings }),
  };
}

function noticeFromWire({ lease, kind, detail }: InstanceNotice): AttachNotice | undefined {
  if (lease === undefined) return undefined;
  switch (kind) {
    case NoticeKind.NOTICE_KIND_SUPERSEDED:
      return { lease, kind: "superseded", detail };
    case NoticeKind.NOTICE_KIND_REATTACH:
      return { lease, kind: "reattach", detail };
    case NoticeKind.NOTICE_KIND_EVICTED:
      return { lease, kind: "evicted", detail };
    default:
      return undefined;
  }
}

function attachSession(stream: StreamClient<AttachRequest>): AttachSession {
  return {
    register(requestId, registrations) {
      const value = {
        requestId: BigInt(requestId),
        registrations: registrations.map(registrationToWire),
      };
      stream.write({ message: { $case: "register", value } });
    },
    beat(sequence) {
      stream.write({
        message: { $case: "beat", value: { sequence: BigInt(sequence) } },
      });
    },
    health(reports) {
      const value = {
        reports: reports.map(({ lease, health }) => ({
          lease: { ...lease },
          health: healthToWire(health),
        })),
      };
      stream.write({ message: { $case: "health", value } });
    },
    deregister(requestId, leases) {
      const value = { requestId: BigInt(requestId), leases: leases.map((lease) => ({ ...lease })) };
      stream.write({ message: { $case: "deregister", value } });
    },
    close: () => stream.close(),
  };
}

function registrationToWire({
  instance,
  defaults,
  leaseToken,
  unansweredMs,
  processAgeMs,
}: Registration) {
  return {
    instance: instanceToWire(instance),
    serviceDefaults: defaults && defaultsToWire(defaults),
    leaseToken: Buffer.from(leaseToken),
    unansweredMs: unansweredMs && Math.min(Math.ceil(unansweredMs), MAX_UINT32),
    processAgeMs,
  };
}
