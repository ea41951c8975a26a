/** Situations that the random scenarios do not draw. Each sends fixed requests to a real data plane in virtual time. */
import { expect, onTestFinished, test } from "vitest";
import { patchMember } from "../breaks.ts";
import type { Arrival } from "./arrivals.ts";
import { ModelInstance } from "./instance.ts";
import { PLAIN_SCENARIO } from "./regressions.ts";
import { runScenario } from "./run.ts";
import type { Scenario } from "./scenario.ts";

const FAULT_AT_S = 10;

interface Story {
  readonly scenario?: Partial<Scenario>;
  /** The requests of each second, such as `POST items`. */
  requestsAt(second: number): readonly string[];
  /** @param place such as `p0` or `backup` */
  fails(request: string, place: string, second: number): boolean;
}

function arrivalOf(request: string, atMs: number): Arrival {
  const [method, resource = "", customer = 0] = request.split(" ");
  const flags = { isWrite: method === "POST", isOdd: false, isSide: false, isStranger: false };
  const times = { atMs, patienceMs: 5_000, takesMs: 5 };
  return { ...flags, ...times, resource, id: 1, customer: Number(customer), luck: 1 };
}

const nameOf = ({ isWrite, resource }: Arrival) => `${isWrite ? "POST" : "GET"} ${resource}`;

/** Runs for 100 s. Requests can fail from `FAULT_AT_S` on. */
async function play({ scenario, requestsAt, fails }: Story) {
  onTestFinished(
    patchMember(ModelInstance.prototype, "react", function (this: ModelInstance, arrival) {
      const second = Math.floor(arrival.atMs / 1_000);
      return second >= FAULT_AT_S && fails(nameOf(arrival), this.place.id, second)
        ? { afterMs: 5, result: "error", status: 500 }
        : { afterMs: 5, result: "ok", status: 200 };
    }),
  );
  const arrivals = Array.from({ length: 100 }, (_, second) =>
    requestsAt(second).map((one, i) => arrivalOf(one, second * 1_000 + i * 100)),
  ).flat();
  const whole = { ...PLAIN_SCENARIO, condition: "database-dead", ...scenario } as const;
  const { records, log } = await runScenario(whole, arrivals, false);
  const of = (name: string, fromS: number) =>
    records.filter(
      ({ arrival }) => nameOf(arrival).startsWith(name) && arrival.atMs >= fromS * 1_000,
    );
  return {
    log: log.map(({ text }) => text).join("\n"),
    lost: (name: string, fromS = 0) => of(name, fromS).filter((one) => one.result !== "ok").length,
    attempts: (name: string) => of(name, 0).flatMap(({ trip }) => trip.places).length,
    /** The instances that have served such requests. */
    servers: (name: string, fromS: number) =>
      [
        ...new Set(
          of(name, fromS).flatMap(({ result, trip }) =>
            result === "ok" ? trip.places.at(-1)?.id : [],
          ),
        ),
      ].sort(),
  };
}

const shop = (second: number) => [
  "GET items",
  "POST items",
  ...(second % 3 === 0 ? ["GET about"] : []),
];
const SESSIONS = { primaries: 2, balancing: "round_robin?session=cookie:home" };
const isPrimary = (place: string) => place.startsWith("p");

test.each(["p0", "p1"])(
  "a session leaves %s for the other primary if only its database is dead",
  async (dead) => {
    const { lost, servers } = await play({
      scenario: SESSIONS,
      requestsAt: shop,
      fails: (request, place) => place === dead && request.endsWith("items"),
    });
    expect(lost("POST")).toBeLessThanOrEqual(10);
    expect(servers("", 25)).toEqual([dead === "p0" ? "p1" : "p0"]);
  },
);

test("a session leaves for the backup if the other primary, which is idle, shares the dead database", async () => {
  const { lost, servers } = await play({
    scenario: SESSIONS,
    requestsAt: shop,
    fails: (request, place) => isPrimary(place) && request.endsWith("items"),
  });
  expect(lost("POST")).toBeLessThanOrEqual(15);
  expect(servers("", 30)).toEqual(["backup"]);
});

test("a page that breaks at all primaries costs no session", async () => {
  const { servers } = await play({
    scenario: SESSIONS,
    requestsAt: shop,
    fails: (request) => request === "POST items",
  });
  expect(servers("GET", 0)).toHaveLength(1);
});

test("writes go to the primary that serves them, and not to the backup", async () => {
  const { lost, servers } = await play({
    scenario: { primaries: 2 },
    requestsAt: () => ["POST items", "POST items", "GET about", "GET about", "POST items"],
    fails: (request, place) => place === "p0" && request === "POST items",
  });
  expect(lost("POST")).toBeLessThanOrEqual(20);
  expect(servers("POST", FAULT_AT_S)).toEqual(["p1"]);
});

test("writes stay at the backup if the primary's database comes back read-only", async () => {
  const { lost, servers } = await play({
    requestsAt: () => ["GET items", "POST items"],
    fails: (request, place, second) =>
      isPrimary(place) && (second < 40 || request === "POST items"),
  });
  expect(lost("POST", 40)).toBeLessThanOrEqual(5);
  expect(servers("GET", 50).includes("backup")).toBe(true);
});

test("requests move although their paths have names that never repeat", async () => {
  const page = (n: number) =>
    `wiki/${[...String(n)].map((digit) => "abcdefghij"[Number(digit)]).join("")}`;
  const { lost } = await play({
    requestsAt: (second) => [`GET ${page(second)}`, `POST ${page(second)}`, "GET about"],
    fails: (request, place) => isPrimary(place) && request.includes("wiki"),
  });
  expect(lost("GET")).toBeLessThanOrEqual(3);
  expect(lost("POST")).toBeLessThanOrEqual(13);
});

test.each([1, 2])(
  "writes that one backup rejects go to another, of priority %d, and reads follow them",
  async (secondBackup) => {
    const { lost, servers } = await play({
      scenario: { secondBackup },
      requestsAt: shop,
      fails: (request, place) => place !== "second" && request === "POST items",
    });
    expect(lost("POST")).toBeLessThanOrEqual(14);
    expect(servers("POST", FAULT_AT_S)).toEqual(["second"]);
    expect(servers("GET", 30)).toEqual(["second"]);
  },
);

test("a broken page that a read-only backup serves does not keep costing other writes", async () => {
  const { lost, servers } = await play({
    requestsAt: (second) => ["POST report", ...shop(second)],
    fails: (request, place) => request === (isPrimary(place) ? "POST report" : "POST items"),
  });
  expect(lost("POST items")).toBeLessThanOrEqual(2);
  expect(servers("GET", 55)).toEqual(["p0"]);
});

test("reads are seldom repeated at a backup that fails them too", async () => {
  const { attempts } = await play({ requestsAt: () => ["GET items"], fails: () => true });
  expect(attempts("GET")).toBeLessThanOrEqual(120);
});

test("the log names the write that took all requests along", async () => {
  const { log } = await play({
    requestsAt: shop,
    fails: (request, place) => isPrimary(place) && request.endsWith("items"),
  });
  expect(log).toMatch(/moved to a backup.*POST \/items.*all requests follow/);
});

test("the log reports a primary that fails every request once", async () => {
  const { log } = await play({ requestsAt: shop, fails: (_, place) => isPrimary(place) });
  expect(log.match(/moved to a backup/g)).toHaveLength(1);
});

test("the log does not claim a recovery if the backup fails the page too", async () => {
  const { log } = await play({ requestsAt: shop, fails: (request) => request === "POST items" });
  expect(log).toMatch(/returned from a backup.*does not serve the failing operations either/);
});

test("hashed writes return promptly to each of the primaries that have failed together", async () => {
  const write = (n: number) => `POST ${n % 2 ? "items" : "carts"} ${(n >> 1) % 8}`;
  const { servers } = await play({
    scenario: { primaries: 2, affected: 2, balancing: "source_hash?hashOn=header:authorization" },
    requestsAt: (second) =>
      second < 60 ? ["GET health 0", ...[0, 1, 2].map((i) => write(3 * second + i))] : [],
    fails: (_, place, second) => isPrimary(place) && second < 50,
  });
  expect(servers("POST", 55)).toEqual(["p0", "p1"]);
});

test("at most one write tests a read-only backup after the primary has recovered", async () => {
  const losses: number[] = [];
  for (let endS = 30; endS < 65; endS++) {
    const { lost } = await play({
      requestsAt: () => ["GET health", "POST items", "POST carts", "POST users"],
      fails: (request, place, second) =>
        request.startsWith("POST") && (!isPrimary(place) || second < endS),
    });
    losses.push(lost("POST", endS));
  }
  expect(Math.max(...losses)).toBe(1);
});
