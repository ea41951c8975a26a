import { expect, test } from "vitest";
import { DefaultPort, type DefaultPortVerdict, type FormerPorts } from "./default-port.ts";

const SERVED = { found: [9100], defaultPort: 80 };
const MOVED = { found: [8080, 9100], defaultPort: 8080 };
const UNKNOWN = { lacksDefault: true, substitute: undefined };

/** Reviews a process that lists port 80, at each age in seconds with the ports that are open by then. */
function review(former: FormerPorts | undefined, steps: Record<number, number[]>, listed = [80]) {
  const choice = new DefaultPort(former, 0);
  const container = { startedAtMs: 0, hasPassedHealthCheck: false };
  return Object.entries(steps)
    .map(([seconds, open]) => {
      const found = open.filter((port) => !listed.includes(port));
      return choice.review(container, { listed, found, open }, Number(seconds) * 1_000);
    })
    .at(-1);
}

test.each<[string, FormerPorts | undefined, Record<number, number[]>, Partial<DefaultPortVerdict>]>(
  [
    ["a young process has no default", undefined, { 29: [8080] }, UNKNOWN],
    ["a random port is no rival", undefined, { 30: [41_000, 8080] }, { substitute: 8080 }],
    ["a high port can be the only one", undefined, { 30: [50_051] }, { substitute: 50_051 }],
    ["several ports are rivals", undefined, { 30: [81, 82] }, { ...UNKNOWN, rivals: [81, 82] }],
    ["a later port changes nothing", undefined, { 30: [81], 40: [81, 82] }, { substitute: 81 }],
    [
      "a listed port wins",
      MOVED,
      { 0: [8080], 1: [8080, 80] },
      { substitute: undefined, awaited: [] },
    ],
    ["a side port is never the default", SERVED, { 60: [9100] }, { ...UNKNOWN, shown: undefined }],
    ["the former default applies at once", MOVED, { 0: [9100, 8080] }, { substitute: 8080 }],
    ["a former port is awaited", MOVED, { 9: [8080] }, { awaited: [9100], shown: undefined }],
    [
      "a removed port is forgotten, and one that opens late is not awaited next time",
      MOVED,
      { 0: [8080], 10: [8080, 5005] },
      { awaited: [], shown: { found: [8080], defaultPort: 8080 } },
    ],
  ],
)("%s", (_, former, steps, verdict) => {
  expect(review(former, steps)).toMatchObject(verdict);
});

test("without a listed port, the first port is the default only while it is the only one", () => {
  expect(review(undefined, { 0: [81] }, [])).toMatchObject({ substitute: 81 });
  expect(review(undefined, { 0: [81], 1: [81, 82] }, [])).toMatchObject(UNKNOWN);
});
