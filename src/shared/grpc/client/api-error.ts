import { errorDetailFor } from "../../core/error-condition.ts";
import { MeshError } from "../../core/mesh-error.ts";
import { fromServiceError } from "../status.ts";
import type { ChannelAccess } from "./channel-access.ts";
import type { ConnectFailure } from "./connect-diagnosis.ts";

const CAUSES: readonly (readonly [RegExp, string])[] = [
  [/ECONNREFUSED/, "connection refused"],
  [/ENOTFOUND|EAI_AGAIN|Name resolution failed/, "no such host name"],
  [/EHOSTUNREACH|ENETUNREACH/, "no route to it"],
  [/ETIMEDOUT/, "the connection timed out"],
  [/wrong version number|packet length too long/, "the port does not use TLS"],
  [
    /no application protocol|Protocol error|NGHTTP2|Parse Error|ERR_HTTP2/i,
    "it does not speak gRPC",
  ],
  [/ECONNRESET|EPIPE|socket hang up|Connection dropped/i, "it closed the connection"],
];

/**
 * Converts a failed call into a user-facing error. The server's messages are kept unchanged, and connection failures
 * get the address and a suggested fix.
 */
export async function apiError(
  error: unknown,
  address: string,
  access: ChannelAccess,
): Promise<MeshError> {
  const known = fromServiceError(error);
  const why =
    known.code === "UNREACHABLE" ? await access.explain(address, known.message) : undefined;
  return withConnectionAdvice(known, address, why);
}

export function withConnectionAdvice(
  error: MeshError,
  address: string,
  why?: ConnectFailure,
): MeshError {
  const sentence = why?.message ?? sentenceFor(error, address);
  if (sentence === undefined) return error;
  const info = { address, ...errorDetailFor(why?.condition).info };
  return new MeshError(error.code, sentence, { cause: error, info });
}

function sentenceFor({ code, message }: MeshError, address: string): string | undefined {
  switch (code) {
    case "UNREACHABLE":
      return (
        `cannot reach the control plane at ${address} (${describeNetworkError(message)}); ` +
        "start one with `weir server` or name it with --server"
      );
    case "TIMEOUT":
      return (
        `the control plane at ${address} did not answer in time; ` +
        "is it overloaded, or does something else listen there?"
      );
    case "UNIMPLEMENTED":
      return `${address} speaks gRPC, but not this version of weir.v1; if it is a control plane of an earlier release, upgrade it`;
    default:
      return undefined;
  }
}

export function describeNetworkError(message: string): string {
  return CAUSES.find(([pattern]) => pattern.test(message))?.[1] ?? message;
}
