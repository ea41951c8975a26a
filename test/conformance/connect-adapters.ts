/**
 * Connect's runner exchanges length-prefixed protobuf messages with the program under test. These adapters forward the
 * messages to Connect's reference programs, and replace the server's port with an agent's port.
 */
import type { Duplex, Readable } from "node:stream";
import { BinaryReader, BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { Protocol } from "../../src/gen/weir/v1/types.ts";
import { type FrontAgent, type SuiteEnvironment, startAgentInFront } from "./suite.ts";

/** Field numbers in the package `connectrpc.conformance.v1`. */
const SERVER_REQUEST = { httpVersion: 2 };
const SERVER_RESPONSE = { port: 2 };
const CLIENT_REQUEST = { httpVersion: 2, port: 7 };

const PREFIX_BYTES = 4;

/**
 * Acts as the server under test: the reference server behind an agent.
 * @param isCrossed whether the server uses a different HTTP version than the client
 */
export async function actAsServer(
  mesh: SuiteEnvironment,
  runner: Duplex,
  program: string,
  isCrossed: boolean,
): Promise<void> {
  const request = await firstMessage(runner);
  const asked = readNumber(request, SERVER_REQUEST.httpVersion);
  const version = isCrossed ? otherVersion(asked) : asked;
  const server = mesh.stage.spawnCommand("connect-server", [program, "-bind", "127.0.0.1"]);
  runner.once("close", () => server.signal("SIGKILL"));
  server.child.stdin?.end(framed(withNumber(request, SERVER_REQUEST.httpVersion, version)));
  const response = await firstMessage(server.child.stdout as Readable);
  const front = await frontFor(mesh, readNumber(response, SERVER_RESPONSE.port), version);
  runner.once("close", front.stop).once("end", () => runner.destroy());
  runner.resume().write(framed(withNumber(response, SERVER_RESPONSE.port, front.port)));
}

/** Acts as the client under test: the reference client, which reaches each of the runner's servers through an agent. */
export async function actAsClient(
  mesh: SuiteEnvironment,
  runner: Duplex,
  program: string,
): Promise<void> {
  const { stdin, stdout } = mesh.stage.spawnCommand("connect-client", [program]).child;
  stdin?.on("error", () => runner.destroy());
  stdout?.pipe(runner);
  const fronts = new Map<string, FrontAgent>();
  runner.once("close", () => {
    for (const front of fronts.values()) front.stop();
  });
  for await (const request of messages(runner)) {
    const port = readNumber(request, CLIENT_REQUEST.port);
    const version = readNumber(request, CLIENT_REQUEST.httpVersion);
    const key = `${port} ${version}`;
    const front = fronts.get(key) ?? (await frontFor(mesh, port, version));
    fronts.set(key, front);
    stdin?.write(framed(withNumber(request, CLIENT_REQUEST.port, front.port)));
  }
  stdin?.end();
}

function otherVersion(version: number): number {
  return version === 1 ? 2 : 1;
}

function frontFor(mesh: SuiteEnvironment, port: number, version: number): Promise<FrontAgent> {
  const protocol = version === 1 ? Protocol.PROTOCOL_HTTP1 : Protocol.PROTOCOL_HTTP2;
  return startAgentInFront(mesh, { name: `connect-http${version}`, port, protocol });
}

async function* messages(stream: Readable): AsyncGenerator<Buffer> {
  let rest = Buffer.alloc(0);
  for await (const chunk of stream.iterator({ destroyOnReturn: false })) {
    rest = Buffer.concat([rest, chunk]);
    while (rest.length >= PREFIX_BYTES) {
      const end = PREFIX_BYTES + rest.readUInt32BE();
      if (rest.length < end) break;
      yield rest.subarray(PREFIX_BYTES, end);
      rest = rest.subarray(end);
    }
  }
}

async function firstMessage(stream: Readable): Promise<Buffer> {
  for await (const message of messages(stream)) return message;
  throw new Error("a program of Connect's suite ended before its first message");
}

function framed(message: Buffer): Buffer {
  const prefix = Buffer.alloc(PREFIX_BYTES);
  prefix.writeUInt32BE(message.length);
  return Buffer.concat([prefix, message]);
}

function readNumber(message: Buffer, field: number): number {
  const reader = new BinaryReader(message);
  while (reader.pos < reader.len) {
    const [number, type] = reader.tag();
    if (number === field) return reader.uint32();
    reader.skip(type, number);
  }
  throw new Error(`a message of Connect's suite has no field ${field}`);
}

/** Appends the field: in protobuf, the last value wins. */
function withNumber(message: Buffer, field: number, value: number): Buffer {
  const added = new BinaryWriter().tag(field, WireType.Varint).uint32(value).finish();
  return Buffer.concat([message, added]);
}
