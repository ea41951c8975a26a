import { createReadStream } from "node:fs";
import { SocketAddress } from "node:net";
import { endianness } from "node:os";
import { createInterface } from "node:readline";

const LISTEN_STATE = "0A";

/** The IP addresses on which programs of this machine listen at a TCP port, without connecting to them. Empty except on Linux. */
export async function listeningAddresses(port: number): Promise<string[]> {
  const tables = ["/proc/net/tcp", "/proc/net/tcp6"];
  const found = await Promise.all(tables.map((path) => listenersIn(path, port).catch(() => [])));
  return [...new Set(found.flat())];
}

async function listenersIn(path: string, port: number): Promise<string[]> {
  const input = createReadStream(path, { highWaterMark: 4_096 });
  const addresses: string[] = [];
  try {
    for await (const line of createInterface({ input })) {
      const [, hex = "", portHex = "", state] = /: (\w+):(\w+) \S+ (\w\w) /.exec(line) ?? [];
      // The kernel's table lists listening sockets first, so stop before the long list of connections.
      if (state !== undefined && state !== LISTEN_STATE) break;
      if (Number.parseInt(portHex, 16) === port) addresses.push(addressOf(hex));
    }
  } finally {
    input.destroy();
  }
  return addresses;
}

function addressOf(hex: string): string {
  const bytes = Buffer.from(hex, "hex");
  if (endianness() === "LE") bytes.swap32();
  if (bytes.length === 4) return bytes.join(".");
  const address = bytes.toString("hex").replace(/.{4}(?!$)/g, "$&:");
  return new SocketAddress({ address, family: "ipv6" }).address.replace(/^::ffff:(?=\d+\.)/, "");
}
