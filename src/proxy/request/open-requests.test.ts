import { expect, test } from "vitest";
import type { Exchange } from "../exchange.ts";
import { type OpenEntry, OpenRequests } from "./open-requests.ts";

interface Entry extends OpenEntry<Entry> {}

test("open requests share a group only if everything that access rules judge is the same", () => {
  const usual = { caller: {}, clientAddress: "::1", traffic: "grpc", method: "POST", path: "/a" };
  const others = [{ caller: {} }, { clientAddress: "::2" }, { traffic: "http" }, { method: "GET" }];
  const open = new OpenRequests<Entry>();
  const add = (differences: object): Entry => {
    const entry = { exchange: { ...usual, ...differences } as unknown as Exchange, place: 0 };
    open.add(entry);
    return entry;
  };
  const sizes = (): number[] => open.groups().map(([{ members }]) => members.size);
  const [brief, first, second] = [add({}), add({}), add({})];
  const single = [...others, { path: "/b" }].map(add);
  open.delete(brief);
  expect(sizes().sort()).toEqual([1, 1, 1, 1, 1, 2]);
  for (const entry of [first, ...single]) open.delete(entry);
  const third = add({});
  expect(open.groups().map(([{ members }]) => [...members])).toEqual([[second, third]]);
  for (const entry of [second, third]) open.delete(entry);
  expect(sizes()).toEqual([]);
});
