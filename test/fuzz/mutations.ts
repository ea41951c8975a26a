import type { Random } from "../../src/shared/core/random.ts";

/** Complete, valid requests that serve as seeds for mutation. */
const REQUESTS = [
  "GET / HTTP/1.1\r\nHost: a.weir\r\n\r\n",
  "GET /a?b=c HTTP/1.1\r\nHost: a.weir:80\r\nUser-Agent: x/1\r\nAccept: */*\r\nConnection: keep-alive\r\n\r\n",
  "HEAD http://a.weir/x HTTP/1.1\r\nHost: a.weir\r\nCookie: a=b; c=d\r\n\r\n",
  "POST /p HTTP/1.1\r\nHost: a.weir\r\nContent-Length: 5\r\n\r\nhello",
  "PUT /p HTTP/1.1\r\nHost: a.weir\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n3;a=b\r\nyou\r\n0\r\n\r\n",
  "POST /t HTTP/1.1\r\nHost: a.weir\r\nTransfer-Encoding: chunked\r\nTrailer: X-Sum\r\n\r\n1\r\nx\r\n0\r\nX-Sum: 7\r\n\r\n",
  "POST /e HTTP/1.1\r\nHost: a.weir\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\nok",
  "GET /old HTTP/1.0\r\nConnection: keep-alive\r\n\r\n",
  "GET /ws HTTP/1.1\r\nHost: a.weir\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n",
  "DELETE /d HTTP/1.1\r\nHost: a.weir\r\nConnection: close, x-a\r\nX-A: 1\r\nTE: trailers\r\n\r\n",
];

/** Complete, valid responses, some preceded by an interim (1xx) response. */
const RESPONSES = [
  "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello",
  "HTTP/1.1 404 Not Found\r\nDate: now\r\nSet-Cookie: a=b\r\nContent-Length: 0\r\nConnection: keep-alive\r\n\r\n",
  "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nConnection: close\r\n\r\n5\r\nhello\r\n3;a=b\r\nyou\r\n0\r\nX-Sum: 7\r\n\r\n",
  "HTTP/1.1 103 Early Hints\r\nLink: </a.css>\r\n\r\nHTTP/1.1 204 No Content\r\nX-A: 1\r\n\r\n",
  "HTTP/1.0 200 OK\r\nServer: x\r\nContent-Length: 2\r\n\r\nok",
  'HTTP/1.1 304 Not Modified\r\nETag: "x"\r\nContent-Length: 9\r\n\r\n',
];

/** Fragments that affect how a message is parsed. */
const PIECES = [
  "\r\n",
  "\r",
  "\n",
  " ",
  "\t",
  ":",
  ",",
  ";",
  "0",
  "1",
  "f",
  "\0",
  "\x7f",
  "\x80",
  "#",
  "/",
  "chunked",
  "Content-Length: 5\r\n",
  "Transfer-Encoding: chunked\r\n",
  "Connection: close\r\n",
  "Host: b.weir\r\n",
  "HTTP/1.1",
  "HTTP/1.0",
];

/** Returns one or two requests with up to four mutations. Most results can still be parsed. */
export function mutatedRequests(random: Random): Buffer {
  const second = random() < 0.3 ? pick(REQUESTS, random) : "";
  return mutated(pick(REQUESTS, random) + second, REQUESTS, random);
}

/** Returns a response with up to four mutations. */
export function mutatedResponse(random: Random): Buffer {
  return mutated(pick(RESPONSES, random), RESPONSES, random);
}

function mutated(whole: string, others: readonly string[], random: Random): Buffer {
  let text = whole;
  const changes = Math.floor(random() * 5);
  for (let i = 0; i < changes; i++) text = changed(text, others, random);
  return Buffer.from(text, "latin1");
}

function changed(text: string, others: readonly string[], random: Random): string {
  const at = Math.floor(random() * (text.length + 1));
  const end = Math.min(text.length, at + 1 + Math.floor(random() ** 3 * 20));
  switch (Math.floor(random() * 6)) {
    case 0:
      return text.slice(0, at) + text.slice(end);
    case 1:
      return text.slice(0, end) + text.slice(at);
    case 2:
      return (
        text.slice(0, at) + String.fromCharCode(Math.floor(random() * 256)) + text.slice(at + 1)
      );
    case 3:
      return withLine(text, others, random);
    default:
      return text.slice(0, at) + pick(PIECES, random) + text.slice(at);
  }
}

/** Inserts a random line from one of `others` into `text`. */
function withLine(text: string, others: readonly string[], random: Random): string {
  const lines = pick(others, random).split("\r\n");
  const at = text.indexOf("\r\n", Math.floor(random() * text.length));
  if (at === -1) return text;
  return `${text.slice(0, at + 2)}${pick(lines, random)}\r\n${text.slice(at + 2)}`;
}

function pick(list: readonly string[], random: Random): string {
  return list[Math.floor(random() * list.length)] ?? "";
}
