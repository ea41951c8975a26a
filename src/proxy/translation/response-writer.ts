import { createHash } from "node:crypto";
import { REPORT_HEADER } from "../../balancing/core/orca-report.ts";
import { STATUS_CODES } from "../../shared/http/node-http.ts";
import { UNKNOWN_LENGTH } from "../http2/body-length.ts";
import type { ResponseHeaderBlock } from "../http2/response-block.ts";
import { headerBlockToLines } from "./http1-text.ts";

export interface TranslatedHead {
  readonly bytes: Buffer;
  readonly isChunked: boolean;
}

/** Source: RFC 6455, 1.3. */
const WEB_SOCKET_GUID = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";

/**
 * @param mayHaveBody `false` for interim responses, and where method, status or length exclude a body.
 * @param isEnd whether the stream ends with this head.
 */
export function translateHead(
  { status, contentLength, bytes, loadReport }: ResponseHeaderBlock,
  mayHaveBody: boolean,
  isEnd: boolean,
): TranslatedHead {
  let lines = headerBlockToLines(bytes);
  const hasLength = contentLength !== UNKNOWN_LENGTH;
  // Only a chunked body can end with trailers.
  const isChunked = mayHaveBody && !isEnd && (!hasLength || /^trailer:/m.test(lines));
  if (isChunked && hasLength) lines = headerBlockToLines(bytes, "content-length");
  if (isChunked) lines += "transfer-encoding: chunked\r\n";
  else if (mayHaveBody && !hasLength) lines += "content-length: 0\r\n";
  if (loadReport !== "") lines += `${REPORT_HEADER}: ${loadReport}\r\n`;
  return { bytes: headOf(status, lines), isChunked };
}

export function webSocketUpgradeHead({ bytes }: ResponseHeaderBlock, key: string): Buffer {
  const accept = createHash("sha1").update(`${key}${WEB_SOCKET_GUID}`).digest("base64");
  const upgrade = `connection: upgrade\r\nupgrade: websocket\r\nsec-websocket-accept: ${accept}\r\n`;
  return headOf(101, headerBlockToLines(bytes, "sec-websocket-accept") + upgrade);
}

function headOf(status: number, lines: string): Buffer {
  return Buffer.from(`HTTP/1.1 ${status} ${STATUS_CODES[status] ?? ""}\r\n${lines}\r\n`, "latin1");
}
