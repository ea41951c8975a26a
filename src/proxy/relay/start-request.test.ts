import { expect, test, vi } from "vitest";
import { AdmissionQueues } from "../../shared/listener/admission.ts";
import type { Exchange } from "../exchange.ts";
import { isShedOnArrival, startRequest } from "./start-request.ts";

test.each([
  [{}, 5_000, {}],
  [{ seemsAbandoned: true }, 10, {}],
  [{ seemsAbandoned: true }, 1_000, { isShed: true }],
  [{ timeoutMs: 1_000 }, 400, { isDelayed: true }],
  [{ timeoutMs: 1_000 }, 600, { isShed: true }],
])(
  "a queued request is marked as delayed or shed by its wait (request: %o, wait: %d ms, marks: %o)",
  (request, waitedMs, marks) => {
    const { requests } = new AdmissionQueues();
    vi.spyOn(requests, "tryStart").mockReturnValue(false);
    const enqueue = vi.spyOn(requests, "enqueue").mockReturnValue();
    const handle = vi.fn();
    startRequest(requests, { handle, protocolOf: async () => undefined }, {
      ...request,
    } as Exchange);
    const usesQuota = enqueue.mock.calls[0]?.[0].start(waitedMs);
    expect(handle.mock.calls).toEqual([[{ ...request, ...marks }]]);
    expect(usesQuota).toBe(!("isShed" in marks));
  },
);

test.each([
  [Number.POSITIVE_INFINITY, 900, false],
  [1_000, 200, false],
  [1_000, 300, true],
])(
  "a new stream with a timeout of %d ms meets a queue delay of %d ms (rejected at once: %s)",
  (timeoutMs, backlogMs, isShed) => {
    const { streams } = new AdmissionQueues();
    streams.enqueue({ start: () => true, reject() {} });
    vi.spyOn(streams, "backlogMs", "get").mockReturnValue(backlogMs);
    expect(isShedOnArrival(streams, { timeoutMs })).toBe(isShed);
  },
);
