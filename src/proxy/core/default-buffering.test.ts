import { expect, test } from "vitest";
import { patienceFor } from "./default-buffering.ts";

test.each<[Record<string, string>, number | "until complete" | "not at all"]>([
  [{ "content-length": "33554432", "content-type": "text/xml" }, "until complete"],
  [{ "content-length": "32767", "content-type": "application/x-rtsp-tunnelled" }, 5_000],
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
  [{ "content-type": "image/jpeg" }, 5_000],
  [{ "content-type": "Audio/L16; rate=16000" }, 1_000],
  [{}, 1_000],
])("a gateway waits for a stalled body with the headers %j: %s", (headers, expected) => {
  const patience = patienceFor({ header: (name) => headers[name] ?? "" });
  expect(patience ? (patience.stallMs ?? "until complete") : "not at all").toBe(expected);
});
