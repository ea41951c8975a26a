import { expect, test } from "vitest";
import { readTraceparent, traceparentOf } from "./traceparent.ts";

const TRACE = "0af7651916cd43dd8448eb211c80319c";
const SPAN = "b7ad6b7169203331";

test("a traceparent header yields the caller's ids and the sampled flag", () => {
  const caller = { traceId: TRACE, spanId: SPAN };
  expect(readTraceparent(`00-${TRACE}-${SPAN}-01`)).toEqual({
    ...caller,
    flags: "01",
    isSampled: true,
  });
  expect(readTraceparent(`00-${TRACE}-${SPAN}-02`)).toMatchObject({ isSampled: false });
  expect(traceparentOf(TRACE, SPAN, "01")).toBe(`00-${TRACE}-${SPAN}-01`);
});

test("unknown traceparent flag bits are cleared", () => {
  expect(readTraceparent(`00-${TRACE}-${SPAN}-ff`)?.flags).toBe("03");
});

test("a traceparent of a future version is parsed like version 00, ignoring extra fields", () => {
  const later = readTraceparent(`cc-${TRACE}-${SPAN}-01-what-the-future-will-be`);
  expect(later).toMatchObject({ traceId: TRACE, spanId: SPAN, isSampled: true });
  expect(readTraceparent(`cc-${TRACE}-${SPAN}-01.more`)).toBeUndefined();
});

test.each([
  ["nothing", ""],
  ["another format", "b3=1"],
  ["the forbidden version", `ff-${TRACE}-${SPAN}-01`],
  ["more than version 00 has", `00-${TRACE}-${SPAN}-01-x`],
  ["upper case", `00-${TRACE.toUpperCase()}-${SPAN}-01`],
  ["a trace id of zeros", `00-${"0".repeat(32)}-${SPAN}-01`],
  ["a span id of zeros", `00-${TRACE}-${"0".repeat(16)}-01`],
  ["a short id", `00-${TRACE}-${SPAN.slice(1)}-01`],
  ["two headers", `00-${TRACE}-${SPAN}-01, 00-${TRACE}-${SPAN}-01`],
])("a traceparent with %s is invalid", (_, value) => {
  expect(readTraceparent(value)).toBeUndefined();
});
