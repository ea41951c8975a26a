import * as fc from "fast-check";
import { expect, test } from "vitest";
import { MemberLog } from "./member-log.ts";
import type { XdsResource } from "./resource.ts";

const member = (name: string, version: string): XdsResource => ({
  type: "member",
  name,
  version,
  hash: 0n,
  body: new Uint8Array(),
});

test("a client that applies the logged changes ends up with the current endpoints, however rarely it polls", async () => {
  const change = fc.record({
    name: fc.constantFrom("a", "b", "c", "d"),
    version: fc.option(fc.constantFrom("1", "2")),
    asks: fc.boolean(),
  });
  const law = fc.property(fc.array(change, { maxLength: 900 }), fc.boolean(), (changes, isLate) => {
    const log = new MemberLog();
    const members = new Map<string, XdsResource>();
    const client = new Map<string, string>();
    let cursor = 0;
    const ask = (): void => {
      const told = log.since(cursor) ?? log.comparedWith(client);
      for (const { name, version } of told.changed) client.set(name, version);
      for (const name of told.removed) client.delete(name);
      cursor = log.version;
      expect(client).toEqual(new Map([...members].map(([name, { version }]) => [name, version])));
    };
    for (const { name, version, asks } of changes) {
      if (version === null) members.delete(name);
      else if (members.get(name)?.version !== version) members.set(name, member(name, version));
      log.update(new Map(members));
      if (asks && !isLate) ask();
    }
    ask();
  });
  await fc.assert(law);
});

test("the member log discards old changes", () => {
  const log = new MemberLog();
  for (let i = 0; i < 2_000; i++) log.update(new Map([["a", member("a", String(i))]]));
  expect(log.since(0)).toBeUndefined();
  expect(log.since(log.version - 200)?.changed.map(({ version }) => version)).toEqual(["1999"]);
  expect(log.since(log.version + 1)).toBeUndefined();
});
