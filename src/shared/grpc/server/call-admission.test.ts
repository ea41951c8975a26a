import { setImmediate as turn } from "node:timers/promises";
import { status } from "@grpc/grpc-js";
import { expect, test, vi } from "vitest";
import { RegistryServiceService } from "../../../gen/weir/v1/registry.ts";
import { AdmissionQueues } from "../../listener/admission.ts";
import { fromServiceError } from "../status.ts";
import { callAdmissionWrapper } from "./call-admission.ts";

function aBusyServer() {
  const handlers = { register: vi.fn(), renew: vi.fn(), attach: vi.fn() };
  const { calls } = new AdmissionQueues();
  while (calls.tryStart());
  return {
    calls,
    handlers,
    service: callAdmissionWrapper(calls)(RegistryServiceService, handlers) as typeof handlers,
  };
}

test("lease renewals and streams bypass the admission queue", async () => {
  const { handlers, service } = aBusyServer();
  const counts = () => Object.values(handlers).map(({ mock }) => mock.calls.length);
  for (const call of Object.values(service)) call({ cancelled: false });
  expect(counts()).toEqual([0, 1, 1]);
  await turn();
  expect(counts()).toEqual([1, 1, 1]);
});

test("a call that is cancelled while queued is counted as cancelled, and its handler does not run", async () => {
  const { handlers, service } = aBusyServer();
  const [call, finished] = [{ cancelled: false }, vi.fn()];
  service.register(call, vi.fn(), finished);
  call.cancelled = true;
  await turn();
  expect(handlers.register).not.toHaveBeenCalled();
  expect(finished.mock.calls).toEqual([[status.CANCELLED]]);
});

test("a call that the admission queue rejects fails with OVERLOADED", () => {
  const { calls, handlers, service } = aBusyServer();
  const [respond, finished] = [vi.fn(), vi.fn()];
  service.register({ cancelled: false }, respond, finished);
  calls.rejectAll();
  expect(handlers.register).not.toHaveBeenCalled();
  expect(finished.mock.calls).toEqual([[status.UNAVAILABLE]]);
  expect(fromServiceError(respond.mock.calls[0]?.[0]).code).toBe("OVERLOADED");
});
