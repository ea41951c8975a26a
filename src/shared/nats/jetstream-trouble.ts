import { type ApiError, ErrorCode, type NatsConnection, NatsError } from "nats";
import type { BusProblem } from "./bus.ts";
import { describeForbidden, natsPermissionAdvice } from "./nats-problem.ts";
import type { PolicyProblemKind } from "./policy-store.ts";
import { TimedOutError } from "./within-time.ts";

/** Why policies in JetStream cannot be changed. */
export interface JetStreamProblem {
  readonly kind: PolicyProblemKind;
  /** The problem, its cause and the fix. */
  readonly message: string;
}

/** JetStream's error numbers. Source: nats-server, server/errors.json. */
const NOT_ENABLED_FOR_ACCOUNT = 10039;
const NOT_ENABLED = 10076;
const NOT_CLUSTERED = 10074;
const NO_SUITABLE_PEERS = 10005;
/** JetStream's error codes for "system unavailable", "not the leader" and "stream offline". */
const WITHOUT_QUORUM: ReadonlySet<number> = new Set([10008, 10009, 10118]);
const INSUFFICIENT_RESOURCES = 10023;
/** JetStream's error codes for exhausted account limits, server resources and file storage. */
const WITHOUT_STORAGE: ReadonlySet<number> = new Set([10002, INSUFFICIENT_RESOURCES, 10047]);
/** Matches other storage errors by their text: no NATS server has room, or the stream's own limit is reached. */
const SAYS_FULL = /insufficient storage|maximum (bytes|messages) exceeded/;

const NO_JETSTREAM: JetStreamProblem = {
  kind: "no-jetstream",
  message:
    'JetStream is off: add `jetstream { store_dir: "FOLDER" }` to the configuration of the NATS servers, and to the account when accounts are used',
};

const NO_QUORUM: JetStreamProblem = {
  kind: "no-quorum",
  message:
    "JetStream does not answer: a majority of its servers must be up and connected, with room on their disks and below max_file_store (`nats server report jetstream`). A new cluster needs all three servers",
};

const ONE_COPY =
  "a single NATS server keeps only one copy: start with --policy-copies 1, or make NATS a cluster of three";

function storageFull(description: string): JetStreamProblem {
  return {
    kind: "storage-full",
    message:
      `JetStream's storage is used up (${description}): raise max_file_store of the NATS servers, or the limit of their account, ` +
      "or delete streams that are not needed (`nats server report jetstream`). Before 2.10.4, NATS may count removed messages until it is restarted",
  };
}

/** Explains an error that JetStream caused while the NATS connection was working. */
export function explainJetStreamError(error: unknown): JetStreamProblem {
  if (error instanceof TimedOutError) return NO_QUORUM;
  if (!(error instanceof NatsError)) return { kind: "other", message: String(error) };
  const { code, api_error: refusal, message } = error;
  if (refusal !== undefined) return refusedBecause(refusal);
  if (code === ErrorCode.Timeout) return NO_QUORUM;
  if (code === ErrorCode.NoResponders) return NO_JETSTREAM;
  if (code === ErrorCode.PermissionsViolation) {
    const { operation, subject } = error.permissionContext ?? {
      operation: "publish",
      subject: "$JS.API.>",
    };
    return forbidden(operation === "subscription" ? "subscribe" : "publish", subject);
  }
  return { kind: "other", message };
}

/** Explains a failed request to a stream that is known to exist. "No responders" then means that it has no leader. */
export function explainStreamError(error: unknown): JetStreamProblem {
  const hasNoListener =
    error instanceof NatsError && error.code === ErrorCode.NoResponders && !error.api_error;
  return hasNoListener ? NO_QUORUM : explainJetStreamError(error);
}

function refusedBecause({ err_code: number = 0, description }: ApiError): JetStreamProblem {
  const quoting = ({ kind, message }: JetStreamProblem): JetStreamProblem => ({
    kind,
    message: `${message}. NATS reports error ${number}: ${description}`,
  });
  if (number === NOT_ENABLED || number === NOT_ENABLED_FOR_ACCOUNT) return quoting(NO_JETSTREAM);
  if (number === NOT_CLUSTERED) return quoting({ kind: "other", message: ONE_COPY });
  if (WITHOUT_STORAGE.has(number) || SAYS_FULL.test(description)) return storageFull(description);
  if (number === NO_SUITABLE_PEERS) {
    const message = `JetStream cannot create a stream (${description}): all three NATS servers that are to store it must be up and connected (\`nats server report jetstream\`)`;
    return { kind: "no-quorum", message };
  }
  return WITHOUT_QUORUM.has(number) ? quoting(NO_QUORUM) : { kind: "other", message: description };
}

export function isStorageFull(error: unknown): boolean {
  return explainJetStreamError(error).kind === "storage-full";
}

/** Builds NATS's "insufficient resources" error, for a write that the client rejects without sending it. */
export function natsStorageFullError(description: string): NatsError {
  const refusal = { code: 400, err_code: INSUFFICIENT_RESOURCES, description };
  return Object.assign(new NatsError(description, String(refusal.code)), { api_error: refusal });
}

/** Calls `listener` whenever NATS denies this connection access to a subject. */
export function onNatsAccessDenied(
  connection: NatsConnection,
  listener: (trouble: JetStreamProblem, subject: string) => void,
): void {
  const read = async (): Promise<void> => {
    for await (const { permissionContext: at } of connection.status()) {
      if (at === undefined) continue;
      const operation = at.operation === "publish" ? "publish" : "subscribe";
      listener(forbidden(operation, at.subject), at.subject);
    }
  };
  // Errors are ignored here, because `connection.closed()` reports the end of the connection.
  read().catch(() => undefined);
}

function forbidden(operation: "publish" | "subscribe", subject: string): JetStreamProblem {
  const fix = natsPermissionAdvice(operation, subject);
  const action = describeForbidden(operation, subject);
  return { kind: "forbidden", message: `NATS forbids ${action}: ${fix}` };
}

export function disconnectedProblem({ message }: Pick<BusProblem, "message">): JetStreamProblem {
  return { kind: "disconnected", message };
}
