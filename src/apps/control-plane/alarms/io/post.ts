import { maskSecrets } from "../../../../shared/core/mask-secrets.ts";
import { sendHttpRequest, unusedProxyAdvice } from "../../../../shared/http/http-request.ts";
import { parseRetryAfterMs } from "../../../../shared/http/retry-after.ts";
import { errorText } from "../../../../shared/network/error-text.ts";
import { basicAuthFromUrl } from "../../../../shared/network/url-login.ts";
import type { SendResult } from "../alarm-channel.ts";
import { sanitizeLine } from "../core/notice-text.ts";

/** The time to connect and send. A retry after this timeout is harmless, because the receiver has no message yet. */
const SEND_TIMEOUT_MS = 10_000;

/** Long, because a slow receiver has probably processed the message, and a retry would duplicate it. */
const TIMEOUT_MS = 120_000;

const MAX_ANSWER = 64 * 1024;

export interface NotificationPost {
  readonly url: string;
  readonly body: string;
  readonly contentType?: string;
  readonly authorization?: string | undefined;
  /** Extracts an error from a 2xx response's body, or returns `""`. Default: `reportedError`. */
  readonly problemIn?: ((answer: string) => string) | undefined;
  /** A secret in the request's body or header. It is masked if the receiver echoes it. */
  readonly secret?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Sends one POST request, and never rejects. The result omits secrets and the URL's path, which may hold a token. */
export async function postNotification({
  body,
  secret,
  signal,
  ...more
}: NotificationPost): Promise<SendResult> {
  const { contentType = "application/json", problemIn = reportedError } = more;
  const url = new URL(more.url);
  const { host } = url;
  const login = basicAuthFromUrl(url);
  const authorization = more.authorization ?? login?.authorization;
  const shown = createSecretMasker([
    secret,
    authorization,
    ...(login?.secrets ?? []),
    ...secretsOf(url),
  ]);
  const failed = (why: string, retryAfterMs = 0): SendResult => ({
    isSent: false,
    problem: `${host} ${shown(why)}`,
    ...(retryAfterMs > 0 && { retryAfterMs }),
  });
  try {
    // Redirects are not followed: the POST would become a GET without a body, and the alarm would count as sent.
    const response = await sendHttpRequest(`${url.origin}${url.pathname}${url.search}`, {
      method: "POST",
      body,
      headers: { "content-type": contentType, ...(authorization && { authorization }) },
      ...(signal && { signal }),
      sendTimeoutMs: SEND_TIMEOUT_MS,
      timeoutMs: TIMEOUT_MS,
      maxBodyBytes: MAX_ANSWER,
      truncatesBody: true,
      usesProxy: true,
    });
    const answer = response.body.toString();
    const { status } = response;
    if (status >= 300 && status < 400) {
      return failed(`redirects (${status}); use the address that it redirects to`);
    }
    if (status < 200 || status >= 400) {
      const reason = answer.trim() === "" ? "" : `: ${answer}`;
      return failed(`responded with ${status}${reason}`, parseRetryAfterMs(response.headers));
    }
    const problem = problemIn(answer);
    return problem === ""
      ? { isSent: true, response: shown(answer) }
      : failed(`rejected the message: ${problem}`);
  } catch (error) {
    return failed(`did not respond: ${errorText(error)}${unusedProxyAdvice(url)}`);
  }
}

/** Shorter parts of a URL are not treated as secrets: masking words such as `json` would garble error messages. */
const MIN_TOKEN_LENGTH = 8;

function secretsOf({ pathname, searchParams }: URL): string[] {
  return [...pathname.split("/"), ...searchParams.values()].filter(
    ({ length }) => length >= MIN_TOKEN_LENGTH,
  );
}

const MAX_SHOWN = 300;

/** Returns a function that masks the secrets in a response and truncates it, for logs and admin pages. */
function createSecretMasker(secrets: readonly (string | undefined)[]): (text: string) => string {
  return (text) => sanitizeLine(maskSecrets(text, secrets).slice(0, MAX_SHOWN)).trim();
}

/**
 * Returns `answer` if it is JSON in a common error format, otherwise `""`. The detection is conservative, because a
 * false positive causes duplicate messages.
 */
function reportedError(answer: string): string {
  try {
    const { error, errcode, ok, success } = JSON.parse(answer) as Record<string, unknown>;
    const hasError =
      Boolean(error) && !/^("(0+|ok|none|success)"|\{\}|\[\])$/i.test(JSON.stringify(error));
    const hasCode = typeof errcode === "number" && errcode !== 0 && errcode !== 200;
    return hasError || hasCode || ok === false || success === false ? answer : "";
  } catch {
    return "";
  }
}

/** Extracts the error from a DingTalk or WeCom bot's response, which always has status 200 and an `errcode`. */
export function parseChatBotError(answer: string): string {
  try {
    const { errcode, errmsg } = JSON.parse(answer) as { errcode?: unknown; errmsg?: unknown };
    return errcode === 0 ? "" : `${String(errmsg)} (${String(errcode)})`;
  } catch {
    return "the response is not from a DingTalk or WeCom bot";
  }
}
