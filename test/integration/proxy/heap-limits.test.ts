import { expect, test } from "vitest";
import { runCommand } from "../../support/programs/run-command.ts";

const SOURCE = new URL("../../../src/shared/", import.meta.url);

/** Prints the young generation's capacity in MiB. Runs in its own process, because V8 flags are process-wide. */
const PROGRAM = `
  import { setImmediate } from "node:timers/promises";
  import { getHeapSpaceStatistics } from "node:v8";
  import { AdmissionQueues } from "${SOURCE}listener/admission.ts";
  import { limitHeapGrowth } from "${SOURCE}process/release-memory.ts";
  const queue = [];
  async function churn() {
    for (let turn = 0; turn < 5_000; turn++) {
      queue[turn % 100] = new Array(8_000).fill(turn);
      await setImmediate();
    }
    const young = getHeapSpaceStatistics().find((space) => space.space_name === "new_space");
    return 2 * Math.round((young.space_used_size + young.space_available_size) / 2 ** 20);
  }
  const admission = new AdmissionQueues();
  limitHeapGrowth(admission);
  // The clock runs so fast that the same work counts as light traffic.
  let nowMs = 0;
  performance.now = () => (nowMs += 1_000);
  const staysSmall = (await churn()) < 8;
  performance.now = () => nowMs;
  const busy = await churn();
  admission.requests.countRejection();
  const usual = await churn();
  admission.streams.countRejection();
  console.log(JSON.stringify([staysSmall, busy, usual, await churn()]));
`;

test("a proxy enlarges V8's young generation only when it is busy, and beyond its usual limit only with a backlog of HTTP/2 requests", async () => {
  const stdout = await runCommand(process.execPath, [
    "--input-type=module",
    "--semi-space-growth-factor=1",
    "-e",
    PROGRAM,
  ]);
  expect(JSON.parse(stdout)).toEqual([true, 8, 8, 32]);
});
