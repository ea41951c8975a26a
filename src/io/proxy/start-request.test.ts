import { expect, onTestFinished, test, vi } from "vitest";
import type { Exchange } from "../../ports/exchange.ts";
import { REQUESTS } from "../listener/admission.ts";
import { startRequest } from "./start-request.ts";

test.each([
  [{}, 5_000, {}],
  [{ seemsAbandoned: true }, 10, {}],
  [{ seemsAbandoned: true }, 1_000, { isShed: true }],
  [{ timeoutMs: 1_000 }, 50, {}],
  [{ timeoutMs: 1_000 }, 400, { isDelayed: true }],
  [{ timeoutMs: 1_000 }, 600, { isShed: true }],
])("a request %o that has waited for %d ms is marked %o", (request, waitedMs, marks) => {
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(REQUESTS, "tryStart").mockReturnValue(false);
  const enqueue = vi.spyOn(REQUESTS, "enqueue").mockReturnValue();
  const handle = vi.fn();
  startRequest({ handle, protocolOf: async () => undefined }, { ...request } as Exchange);
  const usesQuota = enqueue.mock.calls[0]?.[0].start(waitedMs);
  expect(handle.mock.calls).toEqual([[{ ...request, ...marks }]]);
  expect(usesQuota).toBe(!("isShed" in marks));
});
