import { expect, test } from "vitest";
import { scratchFolder } from "../../../test/support/harness/scratch-folder.ts";
import { Journal } from "../../shared/files/journal.ts";
import { JournalFiles } from "./journal-files.ts";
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
    const files = new JournalFiles(folder);
    const journal = new Journal(files);
    await journal.append(markAt(1));
    const starting = journal.startSegment(() => files.number);
    for (let i = 0; i < ticks; i++) await undefined;
    await journal.append(markAt(2));
    files.dropThrough(await starting);
    await journal.append(markAt(3));
    await journal.close();
    expect(new JournalFiles(folder).read().entries).toEqual([markAt(2), markAt(3)]);
  },
);

test("a segment ends although entries keep arriving", async () => {
  const journal = new Journal(new JournalFiles(scratchFolder()));
  let isEnded = false;
  const appendUntilEnded = async (): Promise<number> => {
    let count = 0;
    while (!isEnded && count < 100) await journal.append(markAt(++count));
    return count;
  };
  const appending = appendUntilEnded();
  await journal.startSegment(() => undefined);
  isEnded = true;
  expect(await appending).toBeLessThan(5);
  await journal.close();
});
