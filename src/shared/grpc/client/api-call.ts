import type { Client, MethodDefinition } from "@grpc/grpc-js";
import { MeshError } from "../../core/mesh-error.ts";
import type { Clock } from "../../timing/clock.ts";
import type { MethodOptions, UnaryApi } from "../unary-api.ts";
import { apiError } from "./api-error.ts";
import type { ChannelAccess } from "./channel-access.ts";

/** The timeout is short because a user is waiting, and a healthy control plane responds in milliseconds. */
const CALL_TIMEOUT_MS = 5_000;

/** How long an idle connection is used without a probe. Less than the server's five-second ping timeout. */
const TRUSTED_FOR_MS = 4_000;

/** The largest page that the API allows, for the fewest round trips. */
const PAGE_SIZE = 1_000;

type Message = Record<string, unknown>;
type Method = MethodDefinition<Message, Message>;

export type UnaryCaller = (
  method: Method,
  request: unknown,
  timeoutMs?: number,
) => Promise<Message>;

export function createUnaryCaller(
  client: Client,
  address: string,
  access: ChannelAccess,
): UnaryCaller {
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
 * Wraps `call` to send the harmless `probe` first after a pause. A busy or suspended process misses pings, so the
 * server closes the connection. The probe absorbs that failure, and the real call reconnects.
 */
export function withProbeAfterPause(
  call: UnaryCaller,
  probe: () => Promise<unknown>,
  clock: Clock,
): UnaryCaller {
  let lastAtMs: number | undefined;
  let probing: Promise<unknown> | undefined;
  return async (method, request, timeoutMs) => {
    const pauseMs = clock.nowMs() - (lastAtMs ?? clock.nowMs());
    lastAtMs = clock.nowMs();
    if (pauseMs > TRUSTED_FOR_MS) {
      probing ??= probe()
        .catch((error: unknown) => {
          // Fail now if the probe timed out, so that the caller does not wait for a second timeout.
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

/** @param methods options by method name */
export function unaryApi<Definition extends object>(
  definition: Definition,
  call: UnaryCaller,
  methods: Readonly<Record<string, MethodOptions>> = {},
): UnaryApi<Definition> {
  const unary = Object.entries(definition as Record<string, Method>)
    .filter(([, method]) => !method.responseStream)
    .map(([name, method]) => [name, unaryMethod(method, call, methods[name] ?? {})]);
  return Object.fromEntries(unary) as UnaryApi<Definition>;
}

function unaryMethod(method: Method, call: UnaryCaller, options: MethodOptions) {
  const { write, read, pageSize = PAGE_SIZE } = options;
  return async (request: never, timeoutMs = options.timeoutMs?.(request)) => {
    const message: object = write?.(request) ?? request;
    // Encoders ignore the paging fields if the request type has none.
    const response = await allPages((pageToken) =>
      call(method, { ...message, pageSize, pageToken }, timeoutMs),
    );
    return read === undefined ? response : read(response as never);
  };
}

/** Fetches all pages, and returns the last page with the list fields of all pages concatenated. */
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
