import { createReadStream } from "node:fs";
import { SocketAddress } from "node:net";
import { endianness } from "node:os";
import { createInterface } from "node:readline";

const LISTEN_STATE = "0A";

export interface Listener {
  readonly hex: string;
  readonly port: number;
  readonly uid: number;
  readonly inode: string;
}

/** Shared by all calls of one turn, because the kernel needs milliseconds to produce even an empty table. */
let nextRead: Promise<Listener[][]> | undefined;

/** The IP addresses on which programs of this machine listen at a TCP port, without connecting to them. Empty except on Linux. */
export async function listeningAddresses(port: number): Promise<string[]> {
  return [...new Set((await listenersAt(port)).map(({ hex }) => addressOf(hex)))];
}

export async function listenersAt(port: number): Promise<Listener[]> {
  nextRead ??= Promise.resolve().then(() => {
    nextRead = undefined;
    const tables = ["/proc/net/tcp", "/proc/net/tcp6"];
    return Promise.all(tables.map((path) => listenersIn(path).catch(() => [])));
  });
  return (await nextRead).flat().filter((one) => one.port === port);
}

async function listenersIn(path: string): Promise<Listener[]> {
  const input = createReadStream(path, { highWaterMark: 4_096 });
  const listeners: Listener[] = [];
  try {
    for await (const line of createInterface({ input })) {
      const [, hex = "", portHex = "", state] = /: (\w+):(\w+) \S+ (\w\w) /.exec(line) ?? [];
      // The kernel's table lists listening sockets first, so stop before the long list of connections.
      if (state !== undefined && state !== LISTEN_STATE) break;
      const [uid, , inode = ""] = line.trim().split(/\s+/).slice(7);
      if (state !== undefined)
        listeners.push({ hex, port: Number.parseInt(portHex, 16), uid: Number(uid), inode });
    }
  } finally {
    input.destroy();
  }
  return listeners;
}

function addressOf(hex: string): string {
  const bytes = Buffer.from(hex, "hex");
  if (endianness() === "LE") bytes.swap32();
  if (bytes.length === 4) return bytes.join(".");
  const address = bytes.toString("hex").replace(/.{4}(?!$)/g, "$&:");
  return new SocketAddress({ address, family: "ipv6" }).address.replace(/^::ffff:(?=\d+\.)/, "");
}
