import { Agent } from "node:https";
import acme from "acme-client";
import { errorMessage } from "../../../../../core/model/mesh-error.ts";
import { printableAscii } from "../../../../../core/model/text.ts";
import type { Answer, Authority, AuthorityFailure, OrderState } from "../ports/acme.ts";

/** Of one request. Let's Encrypt may take some seconds to finalize an order. */
const TIMEOUT_MS = 30_000;

/** A chain of certificates has a few kilobytes. */
const MAX_RESPONSE_BYTES = 32 * 1_024;

const MAX_PROBLEM_LENGTH = 400;

export interface AuthorityOptions {
  readonly directory: string;
  readonly email: string | undefined;
  /** In PEM. Default: the CAs of the system. */
  readonly ca: string | undefined;
  /** In PEM; asked for with the first order. */
  readonly accountKey: () => Promise<string>;
}

class Failed extends Error {
  readonly failure: AuthorityFailure;

  constructor(failure: AuthorityFailure) {
    super(failure.problem);
    this.failure = failure;
  }
}

// The library's own retries would sleep through a `Retry-After` of days, and lose the cause of a network error.
acme.axios.interceptors.request.clear();
acme.axios.interceptors.response.clear();
acme.axios.interceptors.response.use((response) => {
  const { status, headers, data } = response;
  if (status < 400 || data?.type === "urn:ietf:params:acme:error:badNonce") return response;
  const isLimited = status === 429 || data?.type === "urn:ietf:params:acme:error:rateLimited";
  const kind = status >= 500 ? "away" : "refused";
  const after = String(headers["retry-after"] ?? "");
  const afterMs = /^\d+$/.test(after)
    ? Number(after) * 1_000
    : Date.parse(after) - Date.parse(String(headers["date"]));
  throw new Failed({
    kind: isLimited ? "limited" : kind,
    problem: `the authority answered ${status}: ${textOf(data)}`,
    retryAfterMs: afterMs || undefined,
  });
});

/** An ACME server by way of acme-client, which has one HTTP client for a whole process. Source: RFC 8555. */
export function acmeAuthority({ directory, email, ca, accountKey }: AuthorityOptions): Authority {
  Object.assign(acme.axios.defaults, {
    ...{ timeout: TIMEOUT_MS, maxContentLength: MAX_RESPONSE_BYTES, maxRedirects: 0, proxy: false },
    httpsAgent: new Agent(ca === undefined ? {} : { ca }),
  });
  let account: Promise<acme.Client> | undefined;
  const register = async (): Promise<acme.Client> => {
    const client = new acme.Client({ directoryUrl: directory, accountKey: await accountKey() });
    const contact = email === undefined ? {} : { contact: [`mailto:${email}`] };
    await client.createAccount({ termsOfServiceAgreed: true, ...contact });
    return client;
  };
  const call: Call = async (work) => {
    account ??= register();
    const answer = await answerOf(account.then(work));
    // The authority may have lost the account; registering the same key again does no harm.
    if (!("value" in answer)) account = undefined;
    return answer;
  };
  return {
    wallMs: () => answerOf(timeAt(directory)),
    open: (value) =>
      call(
        async (client) => (await client.createOrder({ identifiers: [{ type: "dns", value }] })).url,
      ),
    stateOf: (url) => call((client) => stateOf(client, url, call)),
  };
}

type Call = <Value>(work: (client: acme.Client) => Promise<Value>) => Answer<Value>;

async function timeAt(directory: string): Promise<number | undefined> {
  const { data, headers } = await acme.axios.get(directory, { validateStatus: null });
  if (typeof data?.newOrder !== "string")
    throw new Failed({
      kind: "refused",
      problem: `${directory} is no ACME directory; check --acme`,
    });
  return Date.parse(String(headers["date"])) || undefined;
}

async function stateOf(client: acme.Client, url: string, call: Call): Promise<OrderState> {
  const order = await client.getOrder({ url } as acme.Order);
  const { status } = order;
  if (status === "valid") return { status, cert: String(await client.getCertificate(order)) };
  if (status === "processing") return { status };
  if (status === "ready") {
    const finalize = (host: string, key: string) =>
      call(async (own) =>
        own.finalizeOrder(order, (await acme.crypto.createCsr({ altNames: [host] }, key))[1]),
      );
    return { status, finalize };
  }
  const [authorization] = await client.getAuthorizations(order);
  const challenge = authorization?.challenges.find(({ type }) => type === "http-01");
  if (status !== "pending" || authorization?.status === "invalid")
    return {
      status: "invalid",
      problem: `the validation failed: ${textOf(challenge?.error ?? order.error)}`,
    };
  if (authorization?.status === "valid") return { status: "processing" };
  if (challenge === undefined || !/^[\w-]{1,256}$/.test(challenge.token))
    return { status: "invalid", problem: "the authority offers no challenge of the type http-01" };
  return {
    status,
    challenge: {
      token: challenge.token,
      answer: await client.getChallengeKeyAuthorization(challenge),
    },
    ...(challenge.status === "pending" && {
      validate: () => call((own) => own.completeChallenge(challenge)),
    }),
  };
}

function answerOf<Value>(work: Promise<Value>): Answer<Value> {
  return work.then(
    (value) => ({ value }),
    (error: unknown): AuthorityFailure => {
      if (error instanceof Failed) return error.failure;
      const text = textOf({ detail: errorMessage(error) || Reflect.get(Object(error), "code") });
      const hint = /certificate/.test(text) ? "; name its CA with --acme-ca FILE" : "";
      return { kind: "away", problem: `the authority cannot be used: ${text}${hint}` };
    },
  );
}

/** @param problem as in RFC 7807 */
function textOf(problem: { readonly detail?: unknown } | undefined): string {
  return printableAscii(
    String(problem?.detail ?? "no reason was given").slice(0, MAX_PROBLEM_LENGTH),
  );
}
