import { expect, test } from "vitest";
import { TestConsul } from "../../../../../test/support/control-plane/consul-listener.ts";
import { aControlPlane } from "../../../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../../../test/support/determinism/fake-clock.ts";
import type { ProbeResult } from "../../../../shared/probe/prober.ts";

const REFUSED: ProbeResult = { ok: false, detail: "refused", isRefused: true };
const SILENT: ProbeResult = { ok: false, detail: "timeout" };

/** Returns `serfHealth` after each period of 40 s, in which all probes have the given result. */
async function machineChecks(service: object, results: readonly ProbeResult[]): Promise<string[]> {
  const clock = new FakeClock();
  const consul = new TestConsul(aControlPlane(clock), clock);
  consul.caller = { name: "test", peer: "10.0.0.7:4000" };
  await consul.put("/v1/agent/service/register", { Name: "web", Port: 80, ...service });
  const seen = [];
  for (const result of results) {
    consul.result = result;
    for (let second = 0; second < 40; second++) {
      clock.advance(1_000);
      await new Promise(setImmediate);
    }
    const [{ Status, Output }] = (await consul.get("/v1/health/service/web")).body[0].Checks;
    seen.push(`${Status}: ${Output}`);
  }
  return seen;
}

test("a service without a check fails serfHealth while its machine is silent, but not while only its port is closed", async () => {
  const answers = "passing: the machine answers connection attempts";
  expect(await machineChecks({}, [REFUSED, SILENT, REFUSED])).toEqual([
    answers,
    "critical: the machine no longer answers connection attempts",
    answers,
  ]);
});

test.each([
  ["has never answered", {}, [SILENT]],
  ["is not the service's", { Address: "10.0.0.8" }, [REFUSED, SILENT]],
  ["runs a service with a check", { Check: { TTL: "10m" } }, [REFUSED, SILENT]],
])("serfHealth says that it has not checked a machine that %s", async (_, service, results) => {
  expect((await machineChecks(service, results)).at(-1)).toBe(
    "passing: Weir has not checked this machine",
  );
});
