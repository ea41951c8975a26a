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
