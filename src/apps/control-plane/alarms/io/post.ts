import { loginOf } from "../../../../config/url-login.ts";
import { errorText } from "../../../../io/error-text.ts";
import { type HttpResponse, sendRequest } from "../../../../io/http-request.ts";
import { oneLine } from "../core/notice-text.ts";
import type { SendResult } from "../ports/alarm-channel.ts";

const TIMEOUT_MS = 10_000;

/** Enough for any gateway's answer. */
const MAX_ANSWER = 64 * 1024;

export interface Post {
  readonly url: string;
  readonly body: string;
  readonly contentType?: string;
  readonly authorization?: string | undefined;
  /** What is wrong with a successful response's text; `""` for nothing. Default: `reportedError`. */
  readonly problemIn?: ((answer: string) => string) | undefined;
  /** A secret in the body or the header, which a receiver may quote. */
  readonly secret?: string | undefined;
}

/** Sends one request. Never rejects, and its result has no secret, nor the URL's path, which may hold a token. */
export async function post({ body, secret, ...more }: Post): Promise<SendResult> {
  const { contentType = "application/json", problemIn = reportedError } = more;
  const url = new URL(more.url);
  const { host } = url;
  const login = loginOf(url);
  const authorization = more.authorization ?? login?.authorization;
  const shown = hiding([secret, authorization, ...(login?.secrets ?? []), ...secretsOf(url)]);
  const failed = (why: string, retryAfterMs = 0): SendResult => ({
    ...{ isSent: false, problem: `${host} ${shown(why)}` },
    ...(retryAfterMs > 0 && { retryAfterMs }),
  });
  try {
    // A redirected POST becomes a GET without a body, and the alarm would count as delivered.
    const response = await sendRequest(`${url.origin}${url.pathname}${url.search}`, {
      method: "POST",
      body,
      headers: { "content-type": contentType, ...(authorization && { authorization }) },
      timeoutMs: TIMEOUT_MS,
      maxBodyBytes: MAX_ANSWER,
      truncatesBody: true,
      agent: "environment",
    });
    const answer = response.body.toString();
    const { status } = response;
    if (status >= 300 && status < 400) {
      return failed(`redirects (${status}); use the address that it redirects to`);
    }
    if (status >= 400) return failed(`responded with ${status}`, retryAfterMs(response));
    const problem = problemIn(answer);
    return problem === ""
      ? { isSent: true, response: shown(answer) }
      : failed(`rejected the message: ${problem}`);
  } catch (error) {
    return failed(`did not respond: ${errorText(error)}`);
  }
}

/** Shorter values are words such as `json`, and masking them would garble the text. */
const MIN_TOKEN_LENGTH = 8;

function secretsOf({ pathname, searchParams }: URL): string[] {
  return [...pathname.split("/"), ...searchParams.values()].filter(
    ({ length }) => length >= MIN_TOKEN_LENGTH,
  );
}

const MAX_SHOWN = 300;

/** @returns a function that makes a receiver's text fit for logs and pages */
function hiding(secrets: readonly (string | undefined)[]): (text: string) => string {
  const forms = secrets.flatMap((one) =>
    one ? [one, JSON.stringify(one).slice(1, -1), encodeURIComponent(one)] : [],
  );
  const longestFirst = forms.sort((a, b) => b.length - a.length);
  return (text) =>
    oneLine(
      longestFirst
        .reduce((rest, secret) => rest.replaceAll(secret, "***"), text)
        .slice(0, MAX_SHOWN),
    ).trim();
}

/** A JSON response that reports an error in one of the usual ways. A wrong guess would repeat messages, so it guesses little. */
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

/** The robots of DingTalk and WeCom answer 200 with `errcode` in any case. */
export function robotProblem(answer: string): string {
  try {
    const { errcode, errmsg } = JSON.parse(answer) as { errcode?: unknown; errmsg?: unknown };
    return errcode === 0 ? "" : `${String(errmsg)} (${String(errcode)})`;
  } catch {
    return "the response is not from a DingTalk or WeCom bot";
  }
}

/** Seconds, or nothing; 429 and 503 have it. */
function retryAfterMs({ headers }: HttpResponse): number {
  const seconds = Number(headers["retry-after"]);
  return Number.isFinite(seconds) ? seconds * 1_000 : 0;
}
