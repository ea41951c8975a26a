import { expect, onTestFinished, test, vi } from "vitest";
import type { Exchange } from "../../ports/exchange.ts";
import { REQUESTS, STREAMS } from "../listener/admission.ts";
import { isShedOnArrival, startRequest } from "./start-request.ts";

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
  [Number.POSITIVE_INFINITY, 900, false],
  [1_000, 200, false],
  [1_000, 300, true],
])(
  "a deadline of %d ms behind a backlog of %d ms is shed on arrival: %s",
  (timeoutMs, backlogMs, isShed) => {
    onTestFinished(() => void vi.restoreAllMocks());
    STREAMS.enqueue({ start: () => true, reject() {} });
    vi.spyOn(STREAMS, "backlogMs", "get").mockReturnValue(backlogMs);
    expect(isShedOnArrival({ timeoutMs })).toBe(isShed);
  },
);
