import { errorText } from "../../../../io/error-text.ts";
import type { SendResult } from "../ports/alarm-channel.ts";

const TIMEOUT_MS = 10_000;

/** Enough for any gateway's answer. */
const MAX_ANSWER = 64 * 1024;

export interface Post {
  readonly url: string;
  readonly body: string;
  readonly contentType?: string;
  readonly authorization?: string | undefined;
  /** What is wrong with a successful answer's text; `""` for nothing. */
  readonly problemIn?: (answer: string) => string;
}

/** Sends one request. Never rejects, and never tells the URL's path, which may hold a token. */
export async function post({ url, body, authorization, ...more }: Post): Promise<SendResult> {
  const { contentType = "application/json", problemIn = () => "" } = more;
  const headers = { "content-type": contentType, ...(authorization && { authorization }) };
  const { host } = new URL(url);
  const failed = (why: string, retryAfterMs = 0): SendResult => ({
    ...{ isSent: false, problem: `${host} ${why}` },
    ...(retryAfterMs > 0 && { retryAfterMs }),
  });
  try {
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    // A redirected POST becomes a GET without a body, and the alarm would count as delivered.
    const response = await fetch(url, {
      method: "POST",
      body,
      headers,
      signal,
      redirect: "manual",
    });
    const answer = await textOf(response);
    const { status } = response;
    if (status >= 300 && status < 400) {
      return failed(`redirects (${status}); use the address that it redirects to`);
    }
    if (!response.ok) return failed(`answers ${status}`, retryAfterMs(response));
    const problem = problemIn(answer);
    return problem === "" ? { isSent: true } : failed(`refuses it: ${problem}`);
  } catch (error) {
    return failed(`does not answer: ${causeOf(error)}`);
  }
}

/** The robots of DingTalk and WeCom answer 200 with `errcode` in any case. */
export function robotProblem(answer: string): string {
  try {
    const { errcode, errmsg } = JSON.parse(answer) as { errcode?: unknown; errmsg?: unknown };
    return errcode === 0 ? "" : `${String(errmsg).slice(0, 200)} (${String(errcode)})`;
  } catch {
    return "its answer is not that of a robot";
  }
}

async function textOf({ body }: Response): Promise<string> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of body ?? []) {
    chunks.push(chunk);
    length += chunk.length;
    if (length > MAX_ANSWER) break;
  }
  return Buffer.concat(chunks).toString("utf8");
}

/** Seconds, or nothing; 429 and 503 have it. */
function retryAfterMs({ headers }: Response): number {
  const seconds = Number(headers.get("retry-after"));
  return Number.isFinite(seconds) ? seconds * 1_000 : 0;
}

/** `fetch failed` has its reason inside. */
function causeOf(error: unknown): string {
  const cause = error instanceof Error ? error.cause : undefined;
  return errorText(cause ?? error);
}
