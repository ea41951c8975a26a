import type { Socket } from "node:net";
import { CLIENT_PREFACE, HEADERS, SETTINGS } from "../../../src/proxy/http2/frames.ts";
import { encodeFrame, type Http2Frame, parseFrames } from "./http2-frames.ts";
import { type RawEndpoint, startRawEndpoint } from "./raw-endpoint.ts";

/** An HTTP/2 endpoint that answers each request with exactly these frames, valid or not. */
export function startRawHttp2Endpoint(
  answer: readonly Omit<Http2Frame, "id">[],
): Promise<RawEndpoint> {
  const answered = new WeakMap<Socket, number>();
  return startRawEndpoint((socket, text) => {
    const ids = parseFrames(Buffer.from(text, "latin1").subarray(CLIENT_PREFACE.length))
      .filter(({ type }) => type === HEADERS)
      .map(({ id }) => id);
    const known = answered.get(socket);
    if (known === undefined) {
      socket.write(encodeFrame({ type: SETTINGS, flags: 0, id: 0, payload: Buffer.alloc(0) }));
    }
    answered.set(socket, ids.length);
    for (const id of ids.slice(known)) {
      socket.write(Buffer.concat(answer.map((frame) => encodeFrame({ ...frame, id }))));
    }
  });
}
