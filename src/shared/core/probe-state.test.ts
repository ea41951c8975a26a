import { describe, expect, test } from "vitest";
import { nextProbeState, type ProbeState, STARTING_PROBE_STATE } from "./probe-state.ts";

const UP: ProbeState = { isHealthy: true, isProven: true, contrary: 0 };

/** Applies a sequence of probe results, `.` for success and `x` for failure, and returns the final health. */
function healthAfter(probes: string, start: ProbeState): boolean {
  return [...probes].reduce((state, probe) => nextProbeState(state, probe === "."), start)
    .isHealthy;
}

describe("probe state of an instance that is up", () => {
  test.each([
    { probes: "xx", healthy: true, because: "two failures are not yet three" },
    { probes: "xxx", healthy: false, because: "the third failure in a row ejects" },
    { probes: "xx.xx", healthy: true, because: "a success resets the count" },
    { probes: "xxx.", healthy: false, because: "one success is not yet two" },
    { probes: "xxx.x.", healthy: false, because: "a failure resets the count of successes" },
    { probes: "xxx..", healthy: true, because: "the second success in a row restores" },
  ])(
    "once an instance has been healthy, its health changes only after several equal probe results in a row ($probes: $because)",
    ({ probes, healthy }) => {
      expect(healthAfter(probes, UP)).toBe(healthy);
    },
  );
});

describe("probe state of an instance that starts", () => {
  test.each([
    { probes: "", healthy: false, because: "nothing is known yet" },
    { probes: ".", healthy: true, because: "the first success proves it" },
    { probes: "xxxxxx", healthy: false, because: "it is still starting" },
    { probes: "xxxxxx.", healthy: true, because: "failures while starting are forgotten" },
    { probes: ".xx", healthy: true, because: "afterwards the thresholds apply" },
  ])(
    "a starting instance is healthy from its first successful probe ($probes: $because)",
    ({ probes, healthy }) => {
      expect(healthAfter(probes, STARTING_PROBE_STATE)).toBe(healthy);
    },
  );
});

test("with thresholds of 1, every probe result sets the health", () => {
  const once = { rise: 1, fall: 1 };
  expect(nextProbeState(UP, false, once).isHealthy).toBe(false);
  expect(nextProbeState(nextProbeState(UP, false, once), true, once).isHealthy).toBe(true);
});
