import { setImmediate as settled } from "node:timers/promises";
import { expect, it } from "vitest";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import type { AdminRequest } from "../../../shared/http/admin-http.ts";
import { startKubeletPages } from "./sidecar.ts";

function aSidecar(steps = new Set<string>()) {
  const clock = new FakeClock();
  const state = { isReady: false, isConnected: true, isServing: false, isAsked: false, leaves: 0 };
  const drain = Promise.withResolvers<void>();
  const { pages } = startKubeletPages({
    clock,
    steps,
    isConnected: () => state.isConnected,
    isReady: () => state.isReady,
    isServing: () => state.isServing,
    isAskedToLeave: () => state.isAsked,
    leave() {
      state.leaves++;
      return drain.promise;
    },
  });
  const status = async (path: string) => (await pages[path]?.({} as AdminRequest))?.status;
  return { clock, state, drain, status };
}

it("the sidecar's /started passes when the agent is ready, and /serving keeps passing once the instances have served", async () => {
  const { state, status } = aSidecar();
  const both = async () => [await status("/started"), await status("/serving")];
  expect(await both()).toEqual([503, 503]);
  state.isReady = true;
  expect(await both()).toEqual([200, 503]);
  state.isServing = true;
  expect(await both()).toEqual([200, 200]);
  state.isServing = false;
  expect(await both()).toEqual([200, 200]);
});

it("without a control plane, the kubelet's probes pass only if the pod had started before the outage", async () => {
  const steps = new Set<string>();
  const both = async (facts: object) => {
    const { state, status } = aSidecar(steps);
    Object.assign(state, { isReady: true, ...facts });
    return [await status("/started"), await status("/serving")];
  };
  expect(await both({ isConnected: false })).toEqual([503, 503]);
  expect(await both({ isServing: true })).toEqual([200, 200]);
  expect(await both({ isConnected: false })).toEqual([200, 200]);
});

it("the sidecar's /drained hook responds only after the drain, even if it is called before the drain starts", async () => {
  const { clock, state, drain, status } = aSidecar();
  const hook = status("/drained");
  state.isAsked = true;
  clock.advance(60_000);
  expect(await Promise.race([hook, settled("waiting")])).toBe("waiting");
  drain.resolve();
  expect([await hook, state.leaves]).toEqual([200, 1]);
});

it("a request to the sidecar's /drained hook does not itself start a drain, so restarting only the application's container drains nothing", async () => {
  const { clock, state, status } = aSidecar();
  const hook = status("/drained");
  clock.advance(5_000);
  expect([await hook, state.leaves]).toEqual([200, 0]);
});
