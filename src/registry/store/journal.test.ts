import { expect, test } from "vitest";
import { scratchFolder } from "../../../test/support/harness/scratch-folder.ts";
import { Journal } from "./journal.ts";
import type { JournalEntry } from "./registry-store.ts";

const markAt = (savedAtWallMs: number): JournalEntry => ({
  kind: "copies",
  savedAtWallMs,
  message: "",
});

test.each([0, 1, 2, 3])(
  "an entry that arrives %d microtasks into the end of a segment outlasts the snapshot",
  async (ticks) => {
    const folder = scratchFolder();
    const journal = new Journal(folder);
    await journal.append(markAt(1));
    const starting = journal.startSegment();
    for (let i = 0; i < ticks; i++) await undefined;
    await journal.append(markAt(2));
    journal.dropThrough(await starting);
    await journal.append(markAt(3));
    await journal.close();
    expect(new Journal(folder).read().entries).toEqual([markAt(2), markAt(3)]);
  },
);

test("a segment ends although entries keep arriving", async () => {
  const journal = new Journal(scratchFolder());
  let isEnded = false;
  const appendUntilEnded = async (): Promise<number> => {
    let count = 0;
    while (!isEnded && count < 100) await journal.append(markAt(++count));
    return count;
  };
  const appending = appendUntilEnded();
  await journal.startSegment();
  isEnded = true;
  expect(await appending).toBeLessThan(5);
  await journal.close();
});
