import { expect, test } from "vitest";
import { seededRandom } from "../../../../test/support/determinism/seeded-random.ts";
import { EVIDENCE_LIFETIME_MS, FailureEvidence } from "./failure-evidence.ts";

const TOLERATED = 0.05;

class Service {
  readonly evidence = new FailureEvidence();
  nowMs = 0;
  readonly #random;

  constructor(seed = 1) {
    this.#random = seededRandom(seed);
  }

  get incident() {
    return this.evidence.incident(TOLERATED, this.nowMs);
  }

  /** Sends batches of requests. @returns for each batch, `X` if an incident exists after its pause, and otherwise `.` */
  send(batches: number, [total, pauseSeconds]: readonly [number, number], failedShare: number) {
    let verdicts = "";
    for (let batch = 0; batch < batches; batch++) {
      let failures = 0;
      for (let i = 0; i < total; i++) if (this.#random() < failedShare) failures++;
      this.evidence.add({ failures, total }, TOLERATED, this.nowMs);
      this.nowMs += pauseSeconds * 1_000;
      verdicts += this.incident === undefined ? "." : "X";
    }
    return verdicts;
  }
}

const BUSY = [1_000, 1] as const;
const SPARSE = [1, 60] as const;

test.each([
  ["1,000 requests a second", BUSY, 30, 6],
  ["10 requests a second", [10, 1], 40, 15],
  ["a burst every 30 s", [40, 30], 3, 3],
  ["a burst every day", [100, 86_400], 0, 1],
  ["one request a minute", SPARSE, 60, 80],
] as const)(
  "with %s, a failure rate of 0.3 causes one uninterrupted incident, and a rate of 0.005 causes none",
  (_, rate, startsWithin, endsWithin) => {
    for (let seed = 1; seed <= 10; seed++) {
      const service = new Service(seed);
      expect(service.send(200, rate, 0.005)).not.toContain("X");
      expect(service.send(200, rate, 0.3)).toMatch(new RegExp(`^\\.{0,${startsWithin}}X+$`));
      expect(service.send(200, rate, 0.005)).toMatch(new RegExp(`^X{0,${endsWithin}}\\.+$`));
    }
  },
);

test.each([
  [100, 5],
  [50, 14],
  [30, 26],
  [10, 88],
])("after %i of 100 requests failed, the incident ends after %i successes", (failures, needed) => {
  const service = new Service();
  service.evidence.add({ failures, total: 100 }, TOLERATED, 0);
  expect(service.incident).toMatchObject({ failures, total: 100, missingSuccesses: needed });
  expect(service.send(needed, SPARSE, 0)).toBe(`${"X".repeat(needed - 1)}.`);
});

test("without traffic, an incident lasts 25 hours", () => {
  const service = new Service();
  service.send(1, [5, 0], 1);
  service.nowMs = EVIDENCE_LIFETIME_MS;
  expect(service.incident).toBeDefined();
  service.nowMs += 1;
  expect(service.incident).toBeUndefined();
});

test("a three-second outage of a busy service is not an incident", () => {
  const service = new Service();
  const verdicts = service.send(130, BUSY, 0) + service.send(3, BUSY, 1) + service.send(9, BUSY, 0);
  expect(verdicts).not.toContain("X");
});

test("the successes of a busy period do not hide the failures of a quiet period", () => {
  const service = new Service();
  service.send(300, BUSY, 0.001);
  expect(service.send(6, SPARSE, 1)).toBe("....XX");
});

test("a single failure after a recovery does not restart the incident", () => {
  const service = new Service();
  service.send(60, SPARSE, 1);
  expect(service.send(6, SPARSE, 0) + service.send(1, SPARSE, 1)).toBe("XXXX...");
});

test("a fault that returns every minute becomes one uninterrupted incident", () => {
  const service = new Service();
  const minutes = Array.from(
    { length: 6 },
    () => service.send(10, BUSY, 1) + service.send(50, BUSY, 0),
  );
  expect(minutes.slice(2).join("")).toMatch(/^X+$/);
  expect(service.send(60, BUSY, 0)).toMatch(/^X+\.+$/);
});

test("a process adopts an incident that it missed, but not one that it saw end", () => {
  const [first, partitioned] = [new Service(), new Service()];
  first.send(9, SPARSE, 1);
  first.send(2, SPARSE, 0);
  partitioned.send(11, SPARSE, 0);
  const adopt = () => {
    first.nowMs = partitioned.nowMs;
    return partitioned.evidence.adopt(first.incident ?? expect.unreachable(), first.nowMs);
  };
  expect(adopt()).toBe(true);
  expect(partitioned.incident).toEqual(first.incident);
  expect(partitioned.send(3, SPARSE, 0)).toBe("XX.");
  expect(adopt()).toBe(false);
});
