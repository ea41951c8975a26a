import { isIdentityMismatchError } from "../../identity/core/token-text.ts";
import { LaterFormatError } from "../../shared/core/later-format.ts";
import { MeshError, type MeshErrorCode } from "../../shared/core/mesh-error.ts";

/** Exit codes of `weir`. Servers and agents exit with `config` if their settings are invalid. Source: BSD sysexits. */
export const EXIT = {
  ok: 0,
  failed: 1,
  usage: 2,
  notFound: 3,
  unreachable: 4,
  denied: 5,
  conflict: 6,
  timeout: 7,
  config: 64,
  /** A failure that a restart cannot fix. The systemd units do not restart on this code. */
  permanent: 78,
  /** 128 + SIGINT, as shells report a program that was ended with Ctrl-C. */
  interrupted: 130,
} as const;

const CODES: Readonly<Partial<Record<MeshErrorCode, number>>> = {
  INVALID_ARGUMENT: EXIT.usage,
  SERVICE_NOT_FOUND: EXIT.notFound,
  INSTANCE_NOT_FOUND: EXIT.notFound,
  LEASE_NOT_FOUND: EXIT.notFound,
  POLICY_NOT_FOUND: EXIT.notFound,
  RESOURCE_NOT_FOUND: EXIT.notFound,
  UNREACHABLE: EXIT.unreachable,
  // The control plane is shutting down or has not caught up: it cannot serve this call now.
  DRAINING: EXIT.unreachable,
  NOT_SYNCED: EXIT.unreachable,
  OVERLOADED: EXIT.unreachable,
  PERMISSION_DENIED: EXIT.denied,
  UNAUTHENTICATED: EXIT.denied,
  ETAG_MISMATCH: EXIT.conflict,
  ROLLOUT_CONFLICT: EXIT.conflict,
  SUPERSEDED: EXIT.conflict,
  EVICTED: EXIT.conflict,
  TIMEOUT: EXIT.timeout,
};

/** A mistake on the command line that the parser cannot detect. */
export class UsageError extends Error {
  override readonly name = "UsageError";
}

export function exitCodeOf(error: unknown): number {
  if (error instanceof UsageError) return EXIT.usage;
  if (error instanceof MeshError) return CODES[error.code] ?? EXIT.failed;
  return EXIT.failed;
}

/**
 * Whether a startup error needs an operator to fix it. Unknown errors count as temporary, because a busy port or a late
 * network interface must not stop a service permanently.
 */
export function isPermanentStartupError(error: unknown): boolean {
  if (!(error instanceof MeshError)) return false;
  return (
    error.detail.isPermanent === true ||
    exitCodeOf(error) === EXIT.denied ||
    (error.cause as NodeJS.ErrnoException | undefined)?.code === "EACCES" ||
    isIdentityMismatchError(error) ||
    error instanceof LaterFormatError
  );
}
