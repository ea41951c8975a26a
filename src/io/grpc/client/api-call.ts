import type { ClientUnaryCall, Metadata as GrpcMetadata, ServiceError } from "@grpc/grpc-js";
import { MeshError } from "../../../core/model/mesh-error.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { UnaryApi } from "../../../ports/unary-api.ts";
import { apiError } from "./api-error.ts";
import type { ChannelAccess } from "./channel-access.ts";

/** A person waits at the terminal; a healthy control plane answers in milliseconds. */
const CALL_TIMEOUT_MS = 5_000;

/** Less than the five seconds in which a server wants its ping answered. */
const TRUSTED_FOR_MS = 4_000;

/** The largest page that the API allows, for the fewest round trips. */
export const PAGE_SIZE = 1_000;

type Callback<Response> = (error: ServiceError | null, response: Response) => void;
type Unary<Request, Response> = (
  request: Request,
  metadata: GrpcMetadata,
  options: { deadline: number },
  callback: Callback<Response>,
) => ClientUnaryCall;

/** A unary call of a generated client's method. */
export type Call = <Request, Response>(
  method: Unary<Request, Response>,
  request: Request,
  timeoutMs?: number,
) => Promise<Response>;

/** Unary calls as promises, with a deadline, that reject with messages for a person at a terminal. */
export function caller(address: string, access: ChannelAccess): Call {
  return (method, request, timeoutMs = CALL_TIMEOUT_MS) =>
    new Promise((resolve, reject) => {
      const deadline = Date.now() + timeoutMs;
      method(request, access.metadata(address), { deadline }, (error, response) => {
        if (error === null) resolve(response);
        else void apiError(error, address, access).then(reject);
      });
    });
}

/**
 * A process that computes or is suspended answers no pings, so the server closes the connection, which only the
 * next call finds out. After a pause that call is `probe`, which is harmless, and the real one connects anew.
 */
export function probedAfterPauses(call: Call, probe: () => Promise<unknown>, clock: Clock): Call {
  let lastAtMs: number | undefined;
  let probing: Promise<unknown> | undefined;
  return async (method, request, timeoutMs) => {
    const pauseMs = clock.nowMs() - (lastAtMs ?? clock.nowMs());
    lastAtMs = clock.nowMs();
    if (pauseMs > TRUSTED_FOR_MS) {
      probing ??= probe()
        .catch((error: unknown) => {
          // A frozen server must not cost two timeouts.
          if (error instanceof MeshError && error.code === "TIMEOUT") throw error;
        })
        .finally(() => {
          probing = undefined;
        });
    }
    if (probing !== undefined) await probing;
    return call(method, request, timeoutMs);
  };
}

/** Every method of a generated client as such a call. */
export function unaryApi<Definition extends object>(
  definition: Definition,
  client: object,
  call: Call,
): UnaryApi<Definition> {
  const methods = Object.keys(definition).map((name) => {
    const method = (Reflect.get(client, name) as Unary<unknown, unknown>).bind(client);
    return [name, (request: unknown, timeoutMs?: number) => call(method, request, timeoutMs)];
  });
  return Object.fromEntries(methods) as UnaryApi<Definition>;
}

/** Follows page tokens to the end. */
export async function allPages<T>(
  page: (token: string) => Promise<{ items: readonly T[]; next: string }>,
): Promise<T[]> {
  const all: T[] = [];
  let token = "";
  do {
    const { items, next } = await page(token);
    all.push(...items);
    token = next;
  } while (token !== "");
  return all;
}
