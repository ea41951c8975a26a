import { expect, test } from "vitest";
import { machineNames } from "./machine-names.ts";

test("a machine's names include its aliases and search domains, but no other machine's names", () => {
  const hosts = "10.0.0.1\tcp-1.lan cp-1\n10.0.0.2 db # near cp-1\n0.0.0.0 cp-1.ads.example\n";
  const resolver = "nameserver 10.0.0.53\nsearch corp.example. .\n; search old.example\n";
  expect(machineNames("CP-1", hosts, resolver)).toEqual([
    "cp-1",
    "cp-1.lan",
    "cp-1.local",
    "cp-1.corp.example",
  ]);
});
