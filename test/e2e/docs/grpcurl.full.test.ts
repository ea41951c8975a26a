import { expect, test } from "vitest";
import { findProgram, GRPCURL } from "../../../scripts/pinned-programs.ts";
import { findNatsServer } from "../../support/replication/nats-server.ts";
import { runGrpcurlDocsTest } from "./grpcurl.ts";
import { matchesDocumentedOutput } from "./grpcurl-shell.ts";

test.skipIf(!findProgram(GRPCURL) || !findNatsServer())(
  "the grpcurl commands print what the manual shows",
  async () => {
    expect((await runGrpcurlDocsTest(() => undefined)).shortfalls).toEqual([]);
  },
);

test.each([
  ['{ "upserts": [{ "weight": 50 }] }', true],
  ['{ "upserts": [{ "weight": 100 }] }', false],
  ['{ "version": "1" }', false],
  ["ERROR:", false],
])("matchesDocumentedOutput for the documented text %s returns %s", (documented, matches) => {
  const printed = JSON.stringify({ upserts: [{ id: "a", weight: 50 }] }, undefined, 2);
  expect(matchesDocumentedOutput(printed, documented)).toBe(matches);
});
