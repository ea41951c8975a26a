/** Minimal clients, which cost the load generator far less than they cost the server. */
import { connect, type Socket, type TcpNetConnectOpts } from "node:net";
import { connect as connectTls, createSecureContext } from "node:tls";
import { encodeLiteralField } from "../../src/proxy/http2/block-builder.ts";
import {
  ACK,
  CLIENT_PREFACE,
  DATA,
  END_HEADERS,
  END_STREAM,
  FRAME_HEAD_BYTES,
  HEADERS,
  PING,
  RST_STREAM,
  SETTINGS,
  WINDOW_UPDATE,
} from "../../src/proxy/http2/frames.ts";
import { splitHostPort } from "../../src/shared/core/host-port.ts";
import {
  encodeFrame,
  type Http2Frame,
  parseFrames,
} from "../../test/support/proxy/http2-frames.ts";

/** A connection that carries one request at a time. */
export interface Connection {
  readonly socket: Socket;
  send(): void;
}

/** Opens a connection, which calls `responded` at the end of each response. */
export type Protocol = (responded: (isSuccess: boolean) => void) => Connection;

let connectionCount = 0;

/** Chooses the source address, because Linux takes milliseconds to find a free port once half of them are in use. */
function connectOptions(address: string): TcpNetConnectOpts {
  const count = connectionCount++;
  const localAddress = `127.1.${process.pid % 256}.${Math.floor(count / 10_000) % 256}`;
  return {
    ...splitHostPort(address),
    noDelay: true,
    localAddress,
    localPort: 20_000 + (count % 10_000),
  };
}

/** `GET /` over HTTP/1.1. Each TLS connection needs a full handshake. */
export function http1(address: string, host: string, usesTls = false): Protocol {
  const secureContext = createSecureContext({ ecdhCurve: "X25519" });
  return (responded) => {
    const target = connectOptions(address);
    const socket = usesTls
      ? connectTls({ ...target, secureContext, rejectUnauthorized: false })
      : connect(target);
    let text = "";
    socket.on("data", (bytes: Buffer) => {
      text += bytes.toString("latin1");
      const headEnd = text.indexOf("\r\n\r\n");
      const length = Number(/content-length: (\d+)/i.exec(text)?.[1]);
      if (headEnd < 0 || text.length < headEnd + 4 + length) return;
      const isSuccess = text.startsWith("HTTP/1.1 200");
      text = "";
      responded(isSuccess);
    });
    return { socket, send: () => void socket.write(`GET / HTTP/1.1\r\nhost: ${host}\r\n\r\n`) };
  };
}

const EMPTY = Buffer.alloc(0);

const GREETING = Buffer.concat([
  CLIENT_PREFACE,
  encodeFrame({ type: SETTINGS, flags: 0, id: 0, payload: EMPTY }),
  encodeFrame({ type: WINDOW_UPDATE, flags: 0, id: 0, payload: Buffer.of(0x7f, 0, 0, 0) }),
]);

/** A unary gRPC call. Only a successful call has a response message. */
export function unaryGrpc(address: string, fields: Record<string, string>, body: Buffer): Protocol {
  const headers = Buffer.concat(
    Object.entries(fields).map((field) => encodeLiteralField(...field)),
  );
  return (responded) => {
    const socket = connect(connectOptions(address));
    socket.write(GREETING);
    let id = -1;
    let hasMessage = false;
    readFrames(socket, (frame) => {
      if (frame.id !== id) return;
      if (frame.type === DATA) hasMessage = true;
      else if (frame.type === RST_STREAM) socket.destroy();
      else if (frame.type === HEADERS && frame.flags & END_STREAM) responded(hasMessage);
    });
    const send = (): void => {
      id += 2;
      hasMessage = false;
      const frames = [
        { type: HEADERS, flags: END_HEADERS, id, payload: headers },
        { type: DATA, flags: END_STREAM, id, payload: body },
      ];
      socket.write(Buffer.concat(frames.map(encodeFrame)));
    };
    return { socket, send };
  };
}

/** Acknowledges settings and pings, and passes on all other frames. */
function readFrames(socket: Socket, received: (frame: Http2Frame) => void): void {
  let unread = EMPTY;
  socket.on("data", (bytes: Buffer) => {
    unread = Buffer.concat([unread, bytes]);
    for (const frame of parseFrames(unread)) {
      unread = unread.subarray(FRAME_HEAD_BYTES + frame.payload.length);
      const payload = frame.type === PING ? frame.payload : EMPTY;
      if (frame.type !== PING && frame.type !== SETTINGS) received(frame);
      else if (frame.flags !== ACK) socket.write(encodeFrame({ ...frame, flags: ACK, payload }));
    }
  });
}
