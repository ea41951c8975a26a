import {
  connect,
  createServer,
  type OutgoingHttpHeaders,
  type ServerHttp2Stream,
} from "node:http2";
import {
  type AddressInfo,
  connect as connectSocket,
  createServer as createSocketServer,
} from "node:net";
import {
  CLIENT_PREFACE,
  DATA,
  FRAME_HEAD_BYTES,
  HEADERS,
} from "../../../src/proxy/http2/frames.ts";

/** One HTTP/2 frame, as tests write and read it. */
export interface Http2Frame {
  readonly type: number;
  readonly flags: number;
  readonly id: number;
  readonly payload: Buffer;
}

export function encodeFrame({ type, flags, id, payload }: Http2Frame): Buffer {
  const head = Buffer.alloc(FRAME_HEAD_BYTES);
  head.writeUIntBE(payload.length, 0, 3);
  head[3] = type;
  head[4] = flags;
  head.writeUInt32BE(id, 5);
  return Buffer.concat([head, payload]);
}

/** Parses all complete frames in a buffer that has no connection preface. */
export function parseFrames(bytes: Buffer): Http2Frame[] {
  const frames: Http2Frame[] = [];
  for (let at = 0; at + FRAME_HEAD_BYTES <= bytes.length;) {
    const end = at + FRAME_HEAD_BYTES + bytes.readUIntBE(at, 3);
    if (end > bytes.length) break;
    const payload = Buffer.from(bytes.subarray(at + FRAME_HEAD_BYTES, end));
    const id = bytes.readUInt32BE(at + 5) & 0x7fffffff;
    frames.push({ type: bytes[at + 3] ?? 0, flags: bytes[at + 4] ?? 0, id, payload });
    at = end;
  }
  return frames;
}

/** A request for `recordRequestFrames` to send with Node's HTTP/2 client. */
export interface RequestToRecord {
  readonly headers: OutgoingHttpHeaders;
  readonly body?: string;
}

/** The frames that Node's client writes on one connection for these requests, settings included. */
export async function recordRequestFrames(
  requests: readonly RequestToRecord[],
): Promise<Http2Frame[]> {
  const server = createSocketServer((socket) => socket.on("error", () => {}));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const client = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  client.on("error", () => {});
  const frames = await new Promise<Http2Frame[]>((resolve) => {
    let received = Buffer.alloc(0);
    server.on("connection", (socket) => {
      socket.on("data", (piece: Buffer) => {
        received = Buffer.concat([received, piece]);
        const whole = parseFrames(received.subarray(CLIENT_PREFACE.length));
        if (endsOf(whole) >= requests.length) resolve(whole);
      });
    });
    for (const { headers, body } of requests) {
      const stream = client.request(headers, { endStream: body === undefined });
      stream.on("error", () => {});
      if (body !== undefined) stream.end(body);
    }
  });
  client.destroy();
  server.close();
  return frames;
}

/** The frames with which Node's server answers one request. */
export async function recordResponseFrames(
  headers: OutgoingHttpHeaders,
  body: string,
  trailers: OutgoingHttpHeaders = {},
): Promise<Http2Frame[]> {
  const server = createServer();
  server.on("stream", (stream: ServerHttp2Stream) => {
    stream.respond(headers, { waitForTrailers: true });
    stream.on("wantTrailers", () => stream.sendTrailers(trailers));
    stream.end(body);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const request = await recordRequestFrames([{ headers: { ":path": "/" } }]);
  const socket = connectSocket((server.address() as AddressInfo).port, "127.0.0.1");
  socket.write(Buffer.concat([CLIENT_PREFACE, ...request.map(encodeFrame)]));
  const frames = await new Promise<Http2Frame[]>((resolve) => {
    let received = Buffer.alloc(0);
    socket.on("data", (piece: Buffer) => {
      received = Buffer.concat([received, piece]);
      const whole = parseFrames(received);
      if (endsOf(whole) > 0) resolve(whole);
    });
  });
  socket.destroy();
  server.close();
  return frames;
}

/** Counts the frames that end a stream. */
function endsOf(frames: readonly Http2Frame[]): number {
  return frames.filter(({ type, flags }) => (type === DATA || type === HEADERS) && flags % 2 === 1)
    .length;
}
