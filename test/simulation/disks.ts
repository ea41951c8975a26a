import type {
  AgentSnapshot,
  AgentSnapshotStore,
  SavedAgentSnapshot,
} from "../../src/client/last-known-good.ts";
import type {
  JournalEntry,
  RegistryStore,
  SavedPeerCopies,
  SnapshotHeader,
  SnapshotRecord,
} from "../../src/registry/store/registry-store.ts";
import { MeshError } from "../../src/shared/core/mesh-error.ts";
import type { RandomStreams } from "../support/determinism/random-streams.ts";
import type { SimProcess } from "./sim-process.ts";
import type { SimTimeline } from "./timeline.ts";

/** A replica's persistent state, which survives process restarts. */
export class ReplicaDisk {
  header: SnapshotHeader | undefined;
  records: readonly SnapshotRecord[] = [];
  journal: JournalEntry[] = [];
  peerCopies: SavedPeerCopies | undefined;
  /** The range of the uniformly distributed write latency. */
  latencyMs: readonly [number, number] = [0.1, 5];
  isFull = false;
  /** Incremented by each wipe, so that writes that were in flight do not reach the new disk. */
  machine = 0;

  /** Erases the disk, as if the machine had been replaced. */
  wipe(): void {
    this.machine++;
    this.header = undefined;
    this.records = [];
    this.journal = [];
    this.peerCopies = undefined;
  }
}

export interface DiskDependencies {
  readonly timeline: SimTimeline;
  readonly randomOf: RandomStreams;
}

/**
 * Creates a process's registry store on a simulated disk. Writes complete in order. A write that is in flight when the
 * process dies may or may not reach the disk.
 */
export function createSimRegistryStore(
  disk: ReplicaDisk,
  process: SimProcess,
  world: DiskDependencies,
): RegistryStore {
  let lastMs = 0;
  const { machine } = disk;
  const { timeline } = world;
  const random = world.randomOf(`disk ${process.name}`);
  const write = (apply: () => void): Promise<void> =>
    new Promise((resolve, reject) => {
      const [min, max] = disk.latencyMs;
      lastMs = Math.max(lastMs, timeline.nowMs + min + random() * (max - min));
      timeline.after(lastMs - timeline.nowMs, () => {
        const reaches = disk.machine === machine && (process.isAlive || random() < 0.5);
        if (reaches && !disk.isFull) apply();
        process.run(() => {
          if (disk.isFull) reject(new MeshError("STORAGE_FAILED", "no space left on the disk"));
          else resolve();
        });
      });
    });
  return {
    load: () => ({
      header: disk.header,
      records: disk.records,
      journal: [...disk.journal],
      peerCopies: disk.peerCopies,
      problems: [],
    }),
    peerCopies: {
      write(messages, savedAtWallMs) {
        const saved = { messages: [...messages], savedAtWallMs };
        return write(() => {
          disk.peerCopies = saved;
        });
      },
    },
    // Far below the real limit, so that runs have both long journals and many snapshots.
    get isJournalLong() {
      return disk.journal.length > 40;
    },
    appendJournal: (entry) => write(() => disk.journal.push(entry)),
    writeSnapshot(records, header) {
      const taken = [...records];
      const known = new Set(disk.journal);
      return write(() => {
        disk.header = header;
        disk.records = taken;
        disk.journal = disk.journal.filter((entry) => !known.has(entry));
      });
    },
    close: () => Promise.resolve(),
  };
}

/** The simulated file that holds an agent's last known good state. */
export class AgentDisk {
  saved: SavedAgentSnapshot | undefined;

  store(process: SimProcess, { timeline, randomOf }: DiskDependencies): AgentSnapshotStore {
    const random = randomOf(`disk ${process.name}`);
    return {
      load: () => this.saved,
      save: (known: AgentSnapshot) =>
        new Promise((resolve) => {
          timeline.after(random() * 20, () => {
            if (!process.isAlive) return;
            this.saved = { ...known, savedAtWallMs: process.clock.wallMs() };
            process.run(resolve);
          });
        }),
    };
  }
}
