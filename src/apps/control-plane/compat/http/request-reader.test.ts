import * as fc from "fast-check";
import { expect, test } from "vitest";
import { RequestHead } from "../../../../proxy/http1-parser/request-head.ts";
import { MAX_BODY_BYTES, RequestReader } from "./request-reader.ts";

/** @returns the bodies of all requests, followed by the status of a parse error, if any */
function bodiesIn(bytes: Buffer, pieceBytes: number): (string | number)[] {
  const reader = new RequestReader();
  const found: (string | number)[] = [];
  let isInBody = false;
  const next = () => (isInBody ? reader.body() : reader.head());
  for (let at = 0; at < bytes.length; at += pieceBytes) {
    reader.add(bytes.subarray(at, at + pieceBytes));
    for (let part = next(); part !== undefined; part = next()) {
      if (typeof part === "string") found.push(part);
      else if (!(part instanceof RequestHead)) return [...found, part.status];
      isInBody = !isInBody;
    }
  }
  return found;
}

/** @param chunkBytes the chunk size, or 0 to use Content-Length */
function aRequest(body: string, chunkBytes: number): Buffer {
  const bytes = Buffer.from(body).toString("latin1");
  const head = "PUT / HTTP/1.1\r\nhost: a\r\n";
  if (chunkBytes === 0) {
    return Buffer.from(`${head}content-length: ${bytes.length}\r\n\r\n${bytes}`, "latin1");
  }
  let text = `${head}transfer-encoding: chunked\r\n\r\n`;
  for (let at = 0; at < bytes.length; at += chunkBytes) {
    const chunk = bytes.slice(at, at + chunkBytes);
    text += `${chunk.length.toString(16)}\r\n${chunk}\r\n`;
  }
  return Buffer.from(`${text}0\r\n\r\n`, "latin1");
}

test("request bodies are decoded correctly even if chunks and packets split their characters", async () => {
  const requests = fc.array(fc.tuple(fc.string({ unit: "grapheme" }), fc.nat(4)));
  const law = fc.property(requests, fc.integer({ min: 1, max: 200 }), (sent, pieceBytes) => {
    const bytes = Buffer.concat(sent.map(([body, chunkBytes]) => aRequest(body, chunkBytes)));
    expect(bodiesIn(bytes, pieceBytes)).toEqual(sent.map(([body]) => body));
  });
  await fc.assert(law, { seed: 1, numRuns: 300 });
});

test.each([0, 1_000])(
  "RequestReader rejects a body with 413 only above the size limit (chunks of %i bytes)",
  (chunkBytes) => {
    const longest = "x".repeat(MAX_BODY_BYTES);
    expect(bodiesIn(aRequest(longest, chunkBytes), 5_000)).toEqual([longest]);
    expect(bodiesIn(aRequest(`${longest}x`, chunkBytes), 5_000)).toEqual([413]);
  },
);
