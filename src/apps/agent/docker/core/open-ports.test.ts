import { expect, test } from "vitest";
import { aContainer } from "../../../../../test/support/docker/recorded-container.ts";
import { defaultPortWarnings, portWarnings } from "./container-warnings.ts";
import { portsToAdd } from "./open-ports.ts";

const range = (first: number, length: number): number[] =>
  Array.from({ length }, (_, i) => first + i);

const OWN_NETWORK = {
  name: "own",
  address: "",
  aliases: [],
  isInternal: false,
  isOnHost: true,
  subnets: [],
};

test.each<[string, number[], number[], number[], number[]]>([
  ["other ports", [80], [50_051, 80, 9090], [], [9090, 50_051]],
  ["more ports than an instance has", range(1, 15), [80, 81], [], [80]],
  ["random ports", range(40_000, 6), [41_000, 80], [], [80]],
  ["UDP beside a listed port", [80], [81], [53], [81]],
  ["UDP that callers reach directly", [], [53], [53], []],
])("a container that opens %s", (_, registered, tcp, udp, added) => {
  const container = aContainer({ otherNetworks: [OWN_NETWORK] });
  expect(portsToAdd(container, registered, { tcp, udp })).toEqual(added);
});

test.each<[boolean, number[], number[], number, RegExp]>([
  [false, [80, 9090], [], 7, /^$/],
  [false, [9090], [], 7, /only on 9090.*auto/],
  [true, [80, 9090], [], 7, /also listens on 9090.*at most 16/],
  [true, [80], [8125], 7, /UDP on 8125/],
  [true, [], [], 0, /pid: host/],
])(
  "with port 80 and auto %s, the open ports %j and %j of process %d",
  (isAuto, tcp, udp, pid, expected) => {
    const container = aContainer({ pid, labels: { port: isAuto ? "80,auto" : "80" } });
    const registered = [{ name: "main", port: 80, protocol: "http1" } as const];
    expect(portWarnings(container, registered, isAuto, { tcp, udp }).join()).toMatch(expected);
  },
);

test("a container without a default port is reported only once it has started", () => {
  const warnings = (hasStarted: boolean) =>
    defaultPortWarnings({ found: [9100], verdict: { lacksDefault: true, hasStarted } });
  expect([warnings(false), warnings(true)]).toEqual([
    [],
    [expect.stringMatching(/9100.*weir.mesh\/port/)],
  ]);
});
