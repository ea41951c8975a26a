import { connect } from "nats";
import { onTestFinished } from "vitest";
import { scratchFolder } from "../harness/scratch-folder.ts";
import { startNatsServer } from "./nats-bus.ts";
import type { NatsServerProcess } from "./nats-server.ts";

const STORAGE_BYTES = 64 * 1024;

/** A NATS server whose storage another stream can use up. */
export interface FillableJetStream {
  readonly server: NatsServerProcess;
  fill(): Promise<void>;
  free(): Promise<void>;
}

export async function startFillableJetStream(): Promise<FillableJetStream> {
  const config = `jetstream { store_dir: "${scratchFolder()}", max_file_store: ${STORAGE_BYTES} }`;
  const server = await startNatsServer({ config });
  const connection = await connect({ servers: server.url });
  onTestFinished(() => connection.close());
  const { streams } = await connection.jetstreamManager();
  return {
    server,
    async fill() {
      await streams.add({ name: "other", subjects: ["other"] });
      await connection.jetstream().publish("other", Buffer.alloc(STORAGE_BYTES));
    },
    async free() {
      await streams.delete("other");
    },
  };
}
