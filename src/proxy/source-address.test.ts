import { expect, test } from "vitest";
import { IS_LINUX } from "../../test/support/harness/requirements.ts";
import { defaultSourceAddress } from "./source-address.ts";

const ONLY_LOOPBACK = ["127.0.0.1", "::1", "fe80::1"];
const DUAL_STACK = [...ONLY_LOOPBACK, "10.0.0.7", "10.1.0.7", "fd00::7"];

test.runIf(IS_LINUX).each([
  ["127.0.0.1", "10.1.0.7:0", DUAL_STACK, "10.1.0.7"],
  ["127.0.0.1", "10.1.0.7:0", [], "10.1.0.7"],
  ["127.0.0.1", "127.0.0.1:0", DUAL_STACK, "10.0.0.7"],
  ["127.0.1.1", "0.0.0.0:18080", DUAL_STACK, "10.0.0.7"],
  ["127.0.0.1", "[fd00::7]:0", DUAL_STACK, "10.0.0.7"],
  ["127.0.0.1", "[fd00::7]:0", [...ONLY_LOOPBACK, "fd00::7"], "127.0.0.6"],
  ["::1", "10.0.0.7:0", DUAL_STACK, "fd00::7"],
  ["::1", "[::]:0", DUAL_STACK, "fd00::7"],
  ["::1", "10.0.0.7:0", [...ONLY_LOOPBACK, "10.0.0.7"], undefined],
  ["10.0.0.7", "10.0.0.7:0", DUAL_STACK, undefined],
  ["172.18.0.2", "10.0.0.7:0", DUAL_STACK, undefined],
  ["db.example.com", "10.0.0.7:0", DUAL_STACK, undefined],
])(
  "an application at %s behind the listener %s, on a machine with %j, is called from %s",
  (host, inbound, addresses, source) => {
    expect(defaultSourceAddress(host, inbound, () => addresses)).toBe(source);
  },
);
