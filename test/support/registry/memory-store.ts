import type {
  JournalEntry,
  LoadedState,
  RegistryStore,
  SnapshotHeader,
  SnapshotRecord,
} from "../../../src/registry/store/registry-store.ts";

export class MemoryStore implements RegistryStore {
  header: SnapshotHeader | undefined;
  records: SnapshotRecord[] = [];
  journal: JournalEntry[] = [];
  snapshotCount = 0;

  load(): LoadedState {
    return { header: this.header, records: this.records, journal: this.journal, problems: [] };
  }

  async appendJournal(entry: JournalEntry): Promise<void> {
    this.journal.push(entry);
  }

  async writeSnapshot(records: Iterable<SnapshotRecord>, header: SnapshotHeader): Promise<void> {
    this.records = [...records];
    this.header = header;
    this.journal = [];
    this.snapshotCount++;
  }

  async close(): Promise<void> {}
}
