import { expect, test } from "vitest";
import { patienceFor } from "./default-buffering.ts";

test.each<[Record<string, string>, number | "until complete" | "not at all"]>([
  [{ "content-length": "33554432" }, "until complete"],
  [{ "content-length": "33554433" }, "not at all"],
  [{ "content-length": "10", expect: "100-continue" }, "not at all"],
  [{ "content-type": "application/json", trailer: "x-sum" }, "not at all"],
  [{ "content-type": "application/json", expect: "100-continue" }, 5_000],
  [{ "content-type": "Application/JSON ; charset=utf-8" }, 5_000],
  [{ "content-type": "application/cloudevents+json" }, 5_000],
  [{ "content-type": "application/soap+xml" }, 5_000],
  [{ "content-type": "application/x-www-form-urlencoded" }, 5_000],
  [{ "content-type": "multipart/form-data; boundary=x" }, 5_000],
  [{ "content-type": "application/connect+json" }, 1_000],
  [{ "content-type": "application/grpc-web+json" }, 1_000],
  [{ "content-type": "application/json-seq" }, 1_000],
  [{ "content-type": "application/x-ndjson" }, 1_000],
  [{}, 1_000],
])("a gateway waits for a body with the headers %j: %s", (headers, expected) => {
  const patience = patienceFor({ header: (name) => headers[name] ?? "" });
  expect(patience ? (patience.waitMs ?? "until complete") : "not at all").toBe(expected);
});
