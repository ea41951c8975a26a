import type { Client, MethodDefinition } from "@grpc/grpc-js";
import { MeshError } from "../../../core/model/mesh-error.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { MethodOptions, UnaryApi } from "../../../ports/unary-api.ts";
import { apiError } from "./api-error.ts";
import type { ChannelAccess } from "./channel-access.ts";

/** A person waits at the terminal; a healthy control plane answers in milliseconds. */
const CALL_TIMEOUT_MS = 5_000;

/** Less than the five seconds in which a server wants its ping answered. */
const TRUSTED_FOR_MS = 4_000;

/** The largest page that the API allows, for the fewest round trips. */
const PAGE_SIZE = 1_000;

type Message = Record<string, unknown>;
type Method = MethodDefinition<Message, Message>;

/** A unary call of a generated method. */
export type Call = (method: Method, request: unknown, timeoutMs?: number) => Promise<Message>;

/** Unary calls as promises, with a deadline, that reject with messages for a person at a terminal. */
export function caller(client: Client, address: string, access: ChannelAccess): Call {
  return (method, request, timeoutMs = CALL_TIMEOUT_MS) =>
    new Promise((resolve, reject) => {
      client.makeUnaryRequest(
        method.path,
        method.requestSerialize,
        method.responseDeserialize,
        request as Message,
        access.metadata(address),
        { deadline: Date.now() + timeoutMs },
        (error, response) => {
          if (error === null) resolve(response as Message);
          else void apiError(error, address, access).then(reject);
        },
      );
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

/** The client of a generated service definition. @param methods options by method name */
export function unaryApi<Definition extends object>(
  definition: Definition,
  call: Call,
  methods: Readonly<Record<string, MethodOptions>> = {},
): UnaryApi<Definition> {
  const unary = Object.entries(definition as Record<string, Method>)
    .filter(([, method]) => !method.responseStream)
    .map(([name, method]) => [name, unaryMethod(method, call, methods[name] ?? {})]);
  return Object.fromEntries(unary) as UnaryApi<Definition>;
}

function unaryMethod(method: Method, call: Call, options: MethodOptions) {
  const { write, read, pageSize = PAGE_SIZE } = options;
  return async (request: never, timeoutMs = options.timeoutMs?.(request)) => {
    const message: object = write?.(request) ?? request;
    // Encoders ignore the fields of paging in a request that has none.
    const response = await allPages((pageToken) =>
      call(method, { ...message, pageSize, pageToken }, timeoutMs),
    );
    return read === undefined ? response : read(response as never);
  };
}

/** @returns the last page, with the items of all in its lists. A response without a page token is its own last page. */
async function allPages(page: (token: string) => Promise<Message>): Promise<Message> {
  const all: Message = {};
  let token = "";
  do {
    const { nextPageToken = "", ...fields } = await page(token);
    for (const [name, value] of Object.entries(fields)) {
      const former = all[name];
      all[name] = Array.isArray(former) ? former.concat(value) : value;
    }
    token = String(nextPageToken);
  } while (token !== "");
  return all;
}
