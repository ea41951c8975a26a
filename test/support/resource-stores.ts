import { join } from "node:path";
import { onTestFinished } from "vitest";
import { openPolicyFile } from "../../src/apps/control-plane/resources/io/file-store.ts";
import { lastGoodPolicyFile } from "../../src/apps/control-plane/resources/io/last-good-copy.ts";
import { memoryPolicyStore } from "../../src/apps/control-plane/resources/io/local-store.ts";
import {
  PolicyKv,
  type PolicyKvOptions,
} from "../../src/apps/control-plane/resources/io/nats-store.ts";
import { systemClock } from "../../src/io/system-clock.ts";
import type { PolicyStore } from "../../src/ports/policy-store.ts";
import { quietLog } from "./control-plane.ts";
import { INBOX_PREFIX, natsServer } from "./nats-bus.ts";
import { findNatsServer, type NatsServerProcess } from "./nats-server.ts";
import { scratchFolder } from "./scratch-folder.ts";
import { waitUntil } from "./wait-until.ts";

/** One kind of store, for the tests that all kinds must pass. */
export interface PolicyStoreWorld {
  readonly name: string;
  readonly isHere: boolean;
  /** An empty store. After it was closed, `again` reopens its content. */
  start(): Promise<{ store: PolicyStore; again: (() => Promise<PolicyStore>) | undefined }>;
}

export const POLICY_STORE_WORLDS: readonly PolicyStoreWorld[] = [
  {
    name: "memory",
    isHere: true,
    start: async () => ({ store: memoryPolicyStore(systemClock), again: undefined }),
  },
  {
    name: "a file",
    isHere: true,
    start: async () => {
      const path = join(scratchFolder(), "state", "policies");
      const again = async (): Promise<PolicyStore> => openPolicyFile(path, systemClock);
      return { store: await again(), again };
    },
  },
  {
    name: "JetStream",
    isHere: findNatsServer() !== undefined,
    start: async () => {
      const server = await natsServer({ hasJetStream: true });
      const path = join(scratchFolder(), "policies-last-good");
      const again = (): Promise<PolicyStore> => writableKv({ server, path });
      return { store: await again(), again };
    },
  },
];

/** The policy store of one server of a cluster, perhaps not writable yet. */
export function policyKv(
  { server, path }: { readonly server: NatsServerProcess; readonly path: string },
  more: Partial<PolicyKvOptions> = {},
): PolicyKv {
  const store = new PolicyKv({
    servers: [server.url],
    name: "test",
    inboxPrefix: INBOX_PREFIX,
    clock: systemClock,
    random: Math.random,
    log: quietLog,
    bucket: "weir-policies-test",
    replicas: 1,
    lastGood: lastGoodPolicyFile(path, () => undefined),
    ...more,
  });
  onTestFinished(() => store.close());
  return store;
}

/** The same store, once it is writable. */
export async function writableKv(of: Parameters<typeof policyKv>[0]): Promise<PolicyKv> {
  const store = policyKv(of);
  await waitUntil("policies can be written", 20_000, () => store.state.isWritable);
  return store;
}
