import type { Dispatcher } from "undici";
import type { DirectResponse } from "../../../../proxy/exchange.ts";
import { STATUS_CODES } from "../../../../shared/http/node-http.ts";
import { changeParsedHeaders } from "./dispatch-headers.ts";

export function deliverRuleResponse(
  { status, reason, message, headers }: DirectResponse,
  handler: Dispatcher.DispatchHandler,
  request: Dispatcher.DispatchController & { readonly method: string },
): void {
  const body = Buffer.from(`${message}\n`);
  const added = [
    ["content-type", "text/plain; charset=utf-8"],
    ["content-length", String(body.length)],
    ["x-weir-reason", reason],
    ...headers,
  ] as const;
  const parsed = {};
  changeParsedHeaders(parsed, { removed: new Set(), added, lines: "" });
  const rawHeaders = added.flat().map((text) => Buffer.from(text));
  const nothing = (): void => undefined;
  const controller = {
    aborted: false,
    paused: false,
    reason: null,
    rawHeaders,
    rawTrailers: [],
    pause: nothing,
    resume: nothing,
    abort: (error: Error) => request.abort(error),
  };
  handler.onResponseStart?.(controller, status, parsed, STATUS_CODES[status]);
  if (!request.aborted && request.method !== "HEAD") handler.onResponseData?.(controller, body);
  if (!request.aborted) handler.onResponseEnd?.(controller, {});
}
