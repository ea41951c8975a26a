import { expect, test } from "vitest";
import { tagsFromMetadata, tagsToMetadata } from "./consul-metadata.ts";

const LONG = "l".repeat(300);

test.each([
  [[], []],
  [["v1", "eu"], ["v1,eu"]],
  [["Host(`a,b`) 100%", "ü"], ["Host(`a%2Cb`) 100%25,%C3%BC"]],
  [
    ["a".repeat(200), "b".repeat(54), "c"],
    [`${"a".repeat(200)},${"b".repeat(54)},`, "c"],
  ],
  [
    ["v1", LONG, "v2"],
    ["v1,", "l".repeat(256), `${"l".repeat(44)},v2`],
  ],
])("tags survive conversion to metadata and back: case %#", (tags, values) => {
  const metadata = new Map(tagsToMetadata(tags));
  expect([...metadata.values()]).toEqual(values);
  expect(tagsFromMetadata(metadata)).toEqual(tags);
});

test("tags that a program wrote without escaping are read unchanged", () => {
  expect(tagsFromMetadata(new Map([["consul-tags", "100%,v1"]]))).toEqual(["100%", "v1"]);
});
