import { join } from "node:path";
import { onTestFinished } from "vitest";
import {
  lastGoodCopyAt,
  openFileStore,
} from "../../../src/apps/control-plane/resources/io/file-store.ts";
import { memoryStore } from "../../../src/apps/control-plane/resources/io/local-store.ts";
import {
  NatsStore,
  type NatsStoreOptions,
} from "../../../src/apps/control-plane/resources/io/nats-store.ts";
import type { ResourceStore } from "../../../src/apps/control-plane/resources/resource-store.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { scratchFolder } from "../harness/scratch-folder.ts";
import { waitUntil } from "../harness/wait-until.ts";
import { INBOX_PREFIX, startNatsServer } from "../replication/nats-bus.ts";
import { findNatsServer, type NatsServerProcess } from "../replication/nats-server.ts";
import { quietLog } from "./control-plane.ts";

/** One kind of store, for the tests that all kinds must pass. */
export interface PolicyStoreFixture {
  readonly name: string;
  readonly isHere: boolean;
  /** Opens an empty store. `again` reopens the same content after the store is closed. */
  start(): Promise<{ store: ResourceStore; again: (() => Promise<ResourceStore>) | undefined }>;
}

export const POLICY_STORE_FIXTURES: readonly PolicyStoreFixture[] = [
  {
    name: "memory",
    isHere: true,
    start: async () => ({ store: memoryStore(systemClock), again: undefined }),
  },
  {
    name: "a file",
    isHere: true,
    start: async () => {
      const path = join(scratchFolder(), "state", "policies");
      const again = async (): Promise<ResourceStore> => openFileStore(path, systemClock);
      return { store: await again(), again };
    },
  },
  {
    name: "JetStream",
    isHere: findNatsServer() !== undefined,
    start: async () => {
      const server = await startNatsServer({ hasJetStream: true });
      const path = join(scratchFolder(), "policies-last-good");
      const again = (): Promise<ResourceStore> => openWritableNatsStore({ server, path });
      return { store: await again(), again };
    },
  },
];

/** Creates one replica's JetStream policy store, which may not be writable yet. */
export function createNatsStore(
  { server, path }: { readonly server: NatsServerProcess; readonly path: string },
  more: Partial<NatsStoreOptions> = {},
): NatsStore {
  const store = new NatsStore({
    servers: [server.url],
    name: "test",
    inboxPrefix: INBOX_PREFIX,
    clock: systemClock,
    random: Math.random,
    log: quietLog,
    bucket: "weir-policies-test",
    replicas: 1,
    lastGood: lastGoodCopyAt(path, () => undefined),
    ...more,
  });
  onTestFinished(() => store.close());
  return store;
}

/** Creates a JetStream policy store, and waits until it is writable. */
export async function openWritableNatsStore(
  of: Parameters<typeof createNatsStore>[0],
): Promise<NatsStore> {
  const store = createNatsStore(of);
  await waitUntil("policies can be written", () => store.state.isWritable);
  return store;
}
