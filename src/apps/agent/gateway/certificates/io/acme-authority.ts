import { z } from "zod";
import { errorMessage } from "../../../../../shared/core/mesh-error.ts";
import { errorCodeAndMessage } from "../../../../../shared/network/error-text.ts";
import type {
  AcmeAuthority,
  AcmeResult,
  AuthorityFailure,
  OpenedOrder,
  OrderState,
} from "../acme.ts";
import { AcmeError, type AcmeResponse, describeAcmeProblem } from "./acme-http.ts";
import { AcmeSession, type AcmeSessionOptions, createdResourceUrl } from "./acme-session.ts";

/** The limit on authorizations per order. One is normal, and each adds a request to every poll. */
const MAX_AUTHORIZATIONS = 8;

const orderSchema = z.object({
  status: z.enum(["pending", "ready", "processing", "valid", "invalid"]).catch("processing"),
  expires: z.string().nullish(),
  authorizations: z.array(z.string()).max(MAX_AUTHORIZATIONS).nullish(),
  finalize: z.string().nullish(),
  certificate: z.string().nullish(),
  error: z.unknown().optional(),
});

const authorizationSchema = z.object({
  status: z.string(),
  challenges: z
    .array(
      z
        .object({
          type: z.string(),
          url: z.string(),
          status: z.string(),
          token: z.string(),
          error: z.unknown(),
        })
        .partial(),
    )
    .nullish(),
});

type Order = z.infer<typeof orderSchema>;

/** Creates a client that places orders with an ACME server. Source: RFC 8555, 7.4 and 7.5. */
export function createAcmeAuthority(options: AcmeSessionOptions): AcmeAuthority {
  const session = new AcmeSession(options);
  return {
    wallMs: () => answerOf(session.readDirectory().then(({ wallMs }) => wallMs)),
    open: (host) => answerOf(open(session, host)),
    stateOf: (url) => answerOf(stateOf(session, url)),
  };
}

async function open(session: AcmeSession, host: string): Promise<OpenedOrder> {
  const url = await session.urlOf("newOrder");
  const response = await session.post(url, { identifiers: [{ type: "dns", value: host }] });
  const { expires } = contentOf(response, orderSchema);
  return {
    url: createdResourceUrl(response, url),
    expiresAtMs: Date.parse(expires ?? "") || undefined,
  };
}

async function stateOf(session: AcmeSession, url: string): Promise<OrderState> {
  const response = await session.post(url).catch(tolerate(400, 401, 403, 404, 410));
  if (response instanceof AcmeError) {
    // A rejected nonce or a firewall's error page says nothing about the order's state.
    if (response.status < 404 && ["", "badNonce"].includes(response.type)) throw response;
    return { status: "unknown", problem: response.message };
  }
  const order = contentOf(response, orderSchema);
  const { status, certificate, finalize: finalizeUrl } = order;
  if (status === "valid" && certificate) return download(session, certificate);
  if (status === "ready" && finalizeUrl)
    return { status, finalize: (host, key) => answerOf(finalize(session, finalizeUrl, host, key)) };
  if (status === "pending") return validationOf(session, order);
  if (status !== "invalid") return { status: "processing", retryAfterMs: response.retryAfterMs };
  // The authorization states the failure more precisely than the order, but cannot be read after it has expired.
  const validation = await validationOf(session, order).catch(() => undefined);
  if (validation?.status === "invalid") return validation;
  return { status, problem: `the order is invalid: ${describeAcmeProblem(order.error)}` };
}

async function validationOf(session: AcmeSession, order: Order): Promise<OrderState> {
  for (const authorizationUrl of order.authorizations ?? []) {
    const response = await session.post(authorizationUrl);
    const { status, challenges } = contentOf(response, authorizationSchema);
    if (status === "valid") continue;
    const challenge = challenges?.find(({ type }) => type === "http-01") ?? {};
    const {
      url,
      token = "",
      error = order.error ?? { detail: `the authorization is ${status}` },
    } = challenge;
    if (status !== "pending" || challenge.status === "invalid")
      return { status: "invalid", problem: `the validation failed: ${describeAcmeProblem(error)}` };
    if (url === undefined || !/^[\w-]{1,256}$/.test(token))
      return {
        status: "invalid",
        problem: "the authority offers no challenge of the type http-01",
      };
    // Boulder, the server of Let's Encrypt, responds with 409 if the validation is already running.
    const validate = (): AcmeResult<unknown> =>
      answerOf(session.post(url, {}).catch(tolerate(409)));
    return {
      status,
      challenge: { token, answer: await session.keyAuthorization(token) },
      retryAfterMs: response.retryAfterMs,
      ...(challenge.status === "pending" && { validate }),
    };
  }
  return { status: "processing" };
}

async function finalize(
  session: AcmeSession,
  url: string,
  host: string,
  key: string,
): Promise<void> {
  // The X.509 package needs 25 MiB, and most gateway processes never order a certificate.
  const { createSigningRequest: signingRequest } = await import("./signing-request.ts");
  await session.post(url, { csr: await signingRequest(host, key) });
}

async function download(session: AcmeSession, url: string): Promise<OrderState> {
  const { text } = await session.post(url);
  // Source: RFC 8555, 11.4.
  if (/-----BEGIN(?! CERTIFICATE-----)/.test(text))
    return {
      status: "invalid",
      problem: "the issued chain contains something other than certificates",
    };
  // A truncated download or a proxy's error page must throw, so that the order is kept and retried.
  const isComplete = text.lastIndexOf("-----END CERTIFICATE-----") > text.lastIndexOf("-----BEGIN");
  if (!isComplete) throw new Error("its response is not a complete PEM chain");
  return { status: "valid", cert: text };
}

function contentOf<Content>({ json }: AcmeResponse, schema: z.ZodType<Content>): Content {
  const { data, error } = schema.safeParse(json);
  if (error === undefined) return data;
  throw new Error(`its response has an invalid ${error.issues[0]?.path.join(".") || "body"}`);
}

/** Builds a catch handler that returns errors with these statuses. It rethrows all others, and rate limit errors. */
function tolerate(...statuses: readonly number[]): (error: unknown) => AcmeError {
  return (error) => {
    if (
      error instanceof AcmeError &&
      statuses.includes(error.status) &&
      error.failure.kind !== "limited"
    )
      return error;
    throw error;
  };
}

function answerOf<Value>(work: Promise<Value>): AcmeResult<Value> {
  return work.then((value) => ({ value }), failureOf);
}

function failureOf(error: unknown): AuthorityFailure {
  if (error instanceof AcmeError) return error.failure;
  if (error instanceof Error && error.cause !== undefined) return failureOf(error.cause);
  const text = describeAcmeProblem({
    detail: errorMessage(error) || errorCodeAndMessage(error).code,
  });
  const hint = /certificate/.test(text) ? "; name its CA with --acme-ca FILE" : "";
  return { kind: "away", problem: `the authority cannot be used: ${text}${hint}` };
}
