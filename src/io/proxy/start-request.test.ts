import { expect, onTestFinished, test, vi } from "vitest";
import type { Exchange } from "../../ports/exchange.ts";
import { REQUESTS, STREAMS } from "../listener/admission.ts";
import { startRequest, startStream } from "./start-request.ts";

test.each([
  [{}, 5_000, {}],
  [{ seemsAbandoned: true }, 10, {}],
  [{ seemsAbandoned: true }, 1_000, { isShed: true }],
  [{ timeoutMs: 1_000 }, 400, { isDelayed: true }],
  [{ timeoutMs: 1_000 }, 600, { isShed: true }],
])("a request %o that has waited for %d ms is marked %o", (request, waitedMs, marks) => {
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(REQUESTS, "tryStart").mockReturnValue(false);
  const enqueue = vi.spyOn(REQUESTS, "enqueue").mockReturnValue();
  vi.spyOn(REQUESTS, "countRejection").mockReturnValue();
  const handle = vi.fn();
  startRequest({ handle, protocolOf: async () => undefined }, { ...request } as Exchange);
  const usesQuota = enqueue.mock.calls[0]?.[0].start(waitedMs);
  expect(handle.mock.calls).toEqual([[{ ...request, ...marks }]]);
  expect(usesQuota).toBe(!("isShed" in marks));
});

test.each([
  [{}, 900, false],
  [{ timeoutMs: 1_000 }, 200, false],
  [{ timeoutMs: 1_000 }, 300, true],
])("a stream %o behind a backlog of %d ms is shed on arrival: %s", (request, backlogMs, isShed) => {
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(STREAMS, "tryStart").mockReturnValue(false);
  vi.spyOn(STREAMS, "backlogMs", "get").mockReturnValue(backlogMs);
  vi.spyOn(STREAMS, "countRejection").mockReturnValue();
  const enqueue = vi.spyOn(STREAMS, "enqueue").mockReturnValue();
  const handle = vi.fn();
  startStream({ handle, protocolOf: async () => undefined }, { ...request } as Exchange);
  expect(handle.mock.calls).toEqual(isShed ? [[{ ...request, isShed }]] : []);
  expect(enqueue).toHaveBeenCalledTimes(isShed ? 0 : 1);
});
