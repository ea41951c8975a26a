import { expect, test } from "vitest";
import { seededRandom } from "../../test/support/determinism/seeded-random.ts";
import { formatDestination, hostToResolve, ReplicaList } from "./replica-list.ts";

/** Builds a list that tries the addresses in the given order. */
function listOf(...names: string[]): ReplicaList {
  return new ReplicaList(names, () => 0);
}

/** The order in which replicas are tried when every attempt fails. */
function tried(list: ReplicaList, times: number): string[] {
  return Array.from({ length: times }, () => {
    const destination = list.next();
    list.failed(destination);
    return formatDestination(destination);
  });
}

const at = (address: string) => ({ name: address, address });

test("replicas are tried in turn, and a replica that has failed is tried last", () => {
  expect(tried(listOf("a:1", "b:1", "c:1"), 6)).toEqual(["a:1", "b:1", "c:1", "a:1", "b:1", "c:1"]);
});

test("the replica order is random, and depends only on the seed", () => {
  const order = (seed: number) =>
    tried(new ReplicaList(["a:1", "b:1", "c:1"], seededRandom(seed)), 3).join();
  const orders = Array.from({ length: 60 }, (_, seed) => order(seed));
  expect(new Set(orders).size).toBe(6);
  expect(order(7)).toBe(order(7));
});

test("a replica that failed earlier is tried first after it has accepted a connection", () => {
  const list = listOf("a:1", "b:1");
  expect(tried(list, 2)).toEqual(["a:1", "b:1"]);
  list.welcomed(at("b:1"), "r2");
  expect(tried(list, 2)).toEqual(["b:1", "a:1"]);
});

test("the client forgets a discovered replica when servers stop listing it, but never a configured one", () => {
  const list = listOf("a:1");
  list.told([
    { replicaId: "r1", address: "a:1" },
    { replicaId: "r2", address: "b:1" },
  ]);
  expect(tried(list, 2)).toEqual(["a:1", "b:1"]);
  list.told([{ replicaId: "r3", address: "c:1" }]);
  expect(tried(list, 2)).toEqual(["c:1", "a:1"]);
});

test("an empty replica list from a server removes no known replicas", () => {
  const list = listOf("a:1");
  list.told([{ replicaId: "r2", address: "b:1" }]);
  list.told([]);
  expect(list.size).toBe(2);
});

test("invalid replica addresses are ignored, and the number of discovered replicas is limited", () => {
  const list = listOf("a:1");
  list.told([
    { replicaId: "r2", address: "unix:/tmp/socket" },
    { replicaId: "r3", address: "no port" },
    { replicaId: "r4", address: "" },
  ]);
  expect(list.size).toBe(1);
  list.told(Array.from({ length: 500 }, (_, i) => ({ replicaId: `r${i}`, address: `h${i}:1` })));
  expect(list.size).toBe(1 + 64);
});

test("an agent with a token uses only configured replicas, and reports the skipped replicas once", () => {
  const list = new ReplicaList(["a:1", "b:1"], () => 0, false);
  const told = [
    { replicaId: "r1", address: "a:1" },
    { replicaId: "r3", address: "c:1" },
  ];
  expect(list.told(told)).toEqual(["c:1"]);
  expect(list.told(told)).toEqual([]);
  expect(tried(list, 4)).toEqual(["a:1", "b:1", "a:1", "b:1"]);
});

test("when a replica fails, all its addresses are tried after those of other replicas", () => {
  const list = listOf("10.0.0.1:1", "10.0.0.2:1");
  list.told([{ replicaId: "r1", address: "weir-1.example:1" }]);
  list.welcomed(at("10.0.0.1:1"), "r1");
  expect(list.size).toBe(2);
  list.failed(at("10.0.0.1:1"));
  // Attempts alternate between replicas, and between each replica's addresses.
  expect(tried(list, 4)).toEqual(["10.0.0.2:1", "weir-1.example:1", "10.0.0.2:1", "10.0.0.1:1"]);
});

test("the replica list returns each address of a host name, together with that name", () => {
  const list = listOf("weir.example:7400");
  list.resolved("weir.example:7400", ["10.0.0.1", "fd00::1"]);
  expect(list.next()).toEqual({ name: "weir.example:7400", address: "10.0.0.1:7400" });
  expect(tried(list, 2)).toEqual([
    "weir.example:7400 (10.0.0.1:7400)",
    "weir.example:7400 ([fd00::1]:7400)",
  ]);
});

test("resolving a host name again adds new addresses, and keeps the order of the known ones", () => {
  const list = listOf("weir.example:1");
  list.resolved("weir.example:1", ["10.0.0.1", "10.0.0.2"]);
  expect(tried(list, 1)).toEqual(["weir.example:1 (10.0.0.1:1)"]);
  list.resolved("weir.example:1", ["10.0.0.1", "10.0.0.3"]);
  expect(tried(list, 2)).toEqual(["weir.example:1 (10.0.0.3:1)", "weir.example:1 (10.0.0.1:1)"]);
});

test("resolving one name does not change the addresses of another", () => {
  const list = listOf("a.example:1", "b.example:1");
  list.resolved("a.example:1", ["10.0.0.1"]);
  expect(list.next("b.example:1")).toEqual(at("b.example:1"));
  list.resolved("unknown.example:1", ["10.0.0.9"]);
  expect(list.size).toBe(2);
});

test.each([
  { name: "weir.internal:7400", host: "weir.internal" },
  { name: "localhost:7400", host: "localhost" },
  { name: "127.0.0.1:7400", host: undefined },
  { name: "[::1]:7400", host: undefined },
  { name: "unix:/run/weir.sock", host: undefined },
])("the host to resolve for $name is $host", ({ name, host }) => {
  expect(hostToResolve(name)).toBe(host);
});
