import { expect, test } from "vitest";
import { classifyAttemptError } from "./attempt-error.ts";

function failure(code: string, name = "Error"): Error {
  return Object.assign(new Error("it broke"), { code, name });
}

test.each([
  { error: failure("ECONNREFUSED"), sent: false, relayed: false, end: "connect-failed" },
  { error: failure("UND_ERR_CONNECT_TIMEOUT"), sent: false, relayed: false, end: "connect-failed" },
  { error: failure("ECONNRESET"), sent: true, relayed: false, end: "reset" },
  { error: failure("UND_ERR_SOCKET"), sent: true, relayed: false, end: "reset" },
  {
    error: failure("UND_ERR_RES_CONTENT_LENGTH_MISMATCH"),
    sent: true,
    relayed: false,
    end: "reset",
  },
  { error: failure("UND_ERR_BODY_TIMEOUT"), sent: true, relayed: false, end: "timed-out" },
  { error: failure("HPE_INVALID_CONSTANT"), sent: true, relayed: false, end: "protocol-error" },
  { error: failure("", "HTTPParserError"), sent: true, relayed: false, end: "protocol-error" },
  { error: failure("ERR_INVALID_CHAR"), sent: true, relayed: false, end: "protocol-error" },
  { error: failure("UND_ERR_BODY_TIMEOUT"), sent: true, relayed: true, end: "truncated" },
  { error: failure("ECONNRESET"), sent: true, relayed: true, end: "truncated" },
  { error: "no error at all", sent: true, relayed: false, end: "reset" },
])(
  "error $error.code is classified as $end (request sent: $sent, response begun: $relayed)",
  ({ error, sent, relayed, end }) => {
    expect(classifyAttemptError(error, sent, relayed).end).toBe(end);
  },
);

test("an AggregateError is described by its code and the message of its first error", () => {
  const several = Object.assign(new AggregateError([failure("ECONNREFUSED")]), {
    code: "ECONNREFUSED",
  });
  expect(classifyAttemptError(several, false, false).detail).toBe("it broke (ECONNREFUSED)");
});
