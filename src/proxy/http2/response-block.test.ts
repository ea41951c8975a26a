import { expect, test } from "vitest";
import { HeaderReader } from "./header-reader.ts";
import { encodeResponseBlock, ResponseHeaderBlock } from "./response-block.ts";

type Field = readonly [name: string, value: string];

function read(fields: readonly Field[]): ResponseHeaderBlock {
  const bytes = encodeResponseBlock(fields);
  const block = ResponseHeaderBlock.read(new HeaderReader(), bytes, 0, bytes.length);
  if (block === undefined) throw new Error("the block cannot be decoded");
  return block;
}

function fieldsOf({ bytes }: ResponseHeaderBlock): Field[] {
  const reader = new HeaderReader();
  const fields: Field[] = [];
  reader.begin(bytes, 0, bytes.length);
  while (reader.next()) fields.push([reader.name.text, reader.value]);
  return fields;
}

const OK: Field = [":status", "200"];

test("a client gets the response headers in order, except those that only the agent may set", () => {
  const block = read([
    OK,
    ["set-cookie", "a"],
    ["x-weir-reason", "UH"],
    ["set-cookie", "b"],
    ["connection", "close"],
    ["proxy-authenticate", "Basic"],
    ["transfer-encoding", "chunked"],
    ["content-length", "7"],
  ]);
  expect(block).toMatchObject({ fault: "", status: 200, contentLength: 7, grpcStatus: undefined });
  expect(fieldsOf(block)).toEqual([
    OK,
    ["set-cookie", "a"],
    ["set-cookie", "b"],
    ["content-length", "7"],
  ]);
});

test("trailers have no HTTP status, and contain the status of a gRPC call", () => {
  const block = read([
    ["grpc-status", "14"],
    ["grpc-message", "later"],
  ]);
  expect(block).toMatchObject({ fault: "", status: 0, grpcStatus: 14 });
});

test.each<{ what: string; fields: readonly Field[]; because: string }>([
  { what: "a status of two digits", fields: [[":status", "20"]], because: "status" },
  { what: "a status of another form", fields: [[":status", "2e2"]], because: "status" },
  { what: "an empty status", fields: [[":status", ""]], because: "status" },
  { what: "another protocol", fields: [[":status", "101"]], because: "status" },
  { what: "two statuses", fields: [OK, OK], because: "status" },
  { what: "a status after a header", fields: [["a", "b"], OK], because: "follows a header" },
  { what: "a pseudo-header of requests", fields: [OK, [":path", "/"]], because: ":path" },
  { what: "an unknown pseudo-header", fields: [OK, [":a", "b"]], because: ":a" },
  { what: "a name in upper case", fields: [OK, ["A", "b"]], because: "lower case" },
  { what: "a control character", fields: [OK, ["a", "b\nc"]], because: "control character" },
  {
    what: "two lengths",
    fields: [OK, ["content-length", "1"], ["content-length", "1"]],
    because: "Content-Length",
  },
  {
    what: "no announced length",
    fields: [OK, ["content-length", "-1"]],
    because: "Content-Length",
  },
  {
    what: "headers above the limit",
    fields: [OK, ["a", "b".repeat(66_000)]],
    because: "too large",
  },
])("an HTTP/2 response with $what is not forwarded to the client", ({ fields, because }) => {
  expect(read(fields).fault).toContain(because);
});
