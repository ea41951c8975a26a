import { expect, test } from "vitest";
import { pairServices, type ServicePair } from "./service-pairs.ts";

test.each<{
  what: string;
  theirs?: readonly string[];
  ours?: readonly ServicePair[];
  only?: readonly string[];
  known?: readonly ServicePair[];
  pairs: Readonly<Record<string, string>>;
  left?: readonly string[];
}>([
  {
    what: "a name that Weir cannot have",
    theirs: ["User_Service"],
    pairs: { "user-service": "User_Service" },
  },
  { what: "a service that only Weir has", ours: [{ service: "a", path: "A" }], pairs: { a: "A" } },
  {
    what: "both under one name",
    theirs: ["A"],
    ours: [{ service: "a", path: "a" }],
    pairs: { a: "A" },
  },
  {
    what: "only what was asked for",
    theirs: ["A", "b", "c"],
    only: ["a", "b"],
    pairs: { a: "A", b: "b" },
  },
  {
    what: "one of two that Weir could not tell apart",
    theirs: ["a_b", "a.b"],
    pairs: { "a-b": "a.b" },
    left: ["a_b"],
  },
  { what: "no name without letters", theirs: ["__"], pairs: {}, left: ["__"] },
  {
    what: "what it did before, whatever appears later",
    theirs: ["A", "a"],
    known: [{ service: "a", path: "a" }],
    pairs: { a: "a" },
    left: ["A"],
  },
])(
  "a migration pairs service names across registries: $what",
  ({ theirs = [], ours = [], only = [], known, pairs, left = [] }) => {
    const found = pairServices({ theirs, ours, only }, known);
    expect(Object.fromEntries(found.pairs.map(({ service, path }) => [service, path]))).toEqual(
      pairs,
    );
    expect([...found.left.keys()]).toEqual(left);
  },
);
