import { BinaryReader, BinaryWriter } from "@bufbuild/protobuf/wire";
import { readChecksummed, writeChecksummed } from "../../shared/files/checksummed.ts";
import { PEER_INSTANCES_FILE } from "../../shared/files/formats.ts";
import { SerialQueue } from "../../shared/timing/serial-queue.ts";
import type { PeerCopyStore, SavedPeerCopies } from "./registry-store.ts";

export class PeerCopiesFile implements PeerCopyStore {
  readonly path: string;
  readonly writes = new SerialQueue();

  constructor(path: string) {
    this.path = path;
  }

  /** @returns the problem as text when the file cannot be used, and `undefined` when it is missing */
  read(): SavedPeerCopies | string | undefined {
    const file = readChecksummed(this.path, PEER_INSTANCES_FILE);
    if (file.kind !== "ok") return file.kind === "corrupt" ? file.reason : undefined;
    try {
      const reader = new BinaryReader(file.body);
      const savedAtWallMs = reader.double();
      const messages: Uint8Array[] = [];
      while (reader.pos < reader.len) messages.push(reader.bytes());
      return { savedAtWallMs, messages };
    } catch {
      return "it is incomplete";
    }
  }

  write(messages: Iterable<Uint8Array>, savedAtWallMs: number): Promise<void> {
    function* body(): Generator<Uint8Array> {
      yield new BinaryWriter().double(savedAtWallMs).finish();
      for (const message of messages) yield new BinaryWriter().bytes(message).finish();
    }
    return this.writes.run(() => writeChecksummed(this.path, PEER_INSTANCES_FILE, body()));
  }
}
