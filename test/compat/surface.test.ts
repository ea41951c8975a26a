import { setTimeout as delay } from "node:timers/promises";
import { describe, expect, onTestFinished, test } from "vitest";
import { findNatsServer } from "../support/replication/nats-server.ts";
import { describeCliCommands } from "./commands.ts";
import { isFieldDocumented } from "./documented.ts";
import { describeLibraryApi } from "./library.ts";
import { OUTPUT_PROBES, readProbeLines } from "./probes.ts";
import { breakingProtoChanges } from "./protos.ts";
import { startSampleMesh } from "./sample-mesh.ts";
import { describeSettings } from "./settings.ts";
import { missingSnapshotLines, readSnapshotLines } from "./snapshot.ts";

const ADVICE =
  "users rely on these entries: restore them, and add beside them (test/compat/README.md)";

/** The number of probe rounds. Some fields appear only after traffic or an alarm. A passing test stops early. */
const ROUNDS = 45;

function expectKept(
  name: Parameters<typeof readSnapshotLines>[0],
  present: typeof describeCliCommands,
): void {
  expect(readSnapshotLines(name)).not.toEqual([]);
  expect(missingSnapshotLines(name, present()), ADVICE).toEqual([]);
}

test.each([
  ["weir check | .findings[].severity: string", true],
  ["weir top --once | .gaps", true],
  ["weir members | .gaps", false],
  ["server GET /members | .members[].mismatchCount: number", false],
])("the user docs show the JSON field %s: %s", (line, isShown) => {
  expect(isFieldDocumented(line)).toBe(isShown);
});

describe("the recorded public API", () => {
  test("the protos have no breaking changes", () => {
    expect(breakingProtoChanges()).toBe("");
  });

  test.each([
    ["commands", describeCliCommands],
    ["settings", describeSettings],
  ] as const)("all %s from earlier releases still exist unchanged", expectKept);

  test("all library exports from earlier releases still exist unchanged", () =>
    expectKept("library", describeLibraryApi));

  test.skipIf(findNatsServer() === undefined)(
    "all documented JSON fields and metrics from earlier releases still exist unchanged",
    { timeout: 300_000 },
    async () => {
      const mesh = await startSampleMesh();
      onTestFinished(() => mesh.stop());
      const missing = new Set([...readSnapshotLines("json"), ...readSnapshotLines("metrics")]);
      expect(missing.size).toBeGreaterThan(0);
      const errors = new Map<string, string>();
      for (let round = 0; round < ROUNDS && missing.size > 0; round++) {
        if (round > 0) await delay(1_000);
        const open = new Set(Array.from(missing, (line) => line.split(" | ")[0]));
        errors.clear();
        for (const probe of OUTPUT_PROBES.filter(({ name }) => open.has(name))) {
          try {
            for (const line of await readProbeLines(probe, mesh)) missing.delete(line);
          } catch (error) {
            errors.set(probe.name, `${probe.name}: ${error}`);
          }
        }
      }
      expect([...errors.values(), ...missing], ADVICE).toEqual([]);
    },
  );
});
