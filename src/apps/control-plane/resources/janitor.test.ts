import { beforeEach, expect, test } from "vitest";
import { FakeLog } from "../../../../test/support/client/fake-streams.ts";
import { policyKeyOf } from "../../../../test/support/control-plane/policy-changes.ts";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import { serviceKey } from "../../../shared/core/names.ts";
import { KEEP_HISTORY_MS } from "./core/clearable.ts";
import type { Revision } from "./core/revision.ts";
import { HistoryJanitor } from "./janitor.ts";

const HOUR_MS = 60 * 60 * 1_000;

/** A store of deleted policies that records which ones are cleared. */
class FakePolicies {
  readonly calls: string[] = [];
  kept: Revision[] = [];
  /** Called during a write. */
  meanwhile: () => void = () => undefined;

  latest(): Revision[] {
    return this.kept;
  }

  async clear(over: Revision, term: number): Promise<boolean> {
    this.calls.push(`${over.key} ${over.revision} term ${term}`);
    this.meanwhile();
    this.kept = this.kept.filter((one) => one !== over);
    return true;
  }
}

let clock: FakeClock;
let policies: FakePolicies;
let log: FakeLog;
let term: number | undefined;
let janitor: HistoryJanitor;

beforeEach(() => {
  clock = new FakeClock();
  policies = new FakePolicies();
  log = new FakeLog();
  term = 7;
  policies.kept = ["a", "b"].map((service, index) => ({
    key: policyKeyOf(serviceKey("default", service)),
    spec: undefined,
    revision: index + 1,
    changedAtMs: clock.wallMs() - KEEP_HISTORY_MS,
    changedBy: "ann",
    changeId: service,
    etag: service,
  }));
  janitor = new HistoryJanitor({
    leadership: { term: () => term },
    store: { history: policies, shared: policies },
    clock,
    log,
  });
});

async function pass(ms: number): Promise<void> {
  clock.advance(ms);
  for (let i = 0; i < 20; i++) await null;
}

test("every hour, the leader erases the history of policies that were deleted long ago", async () => {
  const [, second] = policies.kept;
  policies.kept.splice(1);
  await pass(HOUR_MS - 1);
  expect(policies.calls).toEqual([]);
  await pass(1);
  expect(policies.calls).toEqual(["Policy/default/a 1 term 7"]);
  if (second !== undefined) policies.kept = [second];
  await pass(HOUR_MS);
  expect(policies.calls.slice(1)).toEqual(["Policy/default/b 2 term 7"]);
});

test("only the leader erases the history of deleted policies", async () => {
  term = undefined;
  await pass(HOUR_MS);
  expect(policies.calls).toEqual([]);
  term = 9;
  await pass(HOUR_MS);
  expect(policies.calls).toEqual(["Policy/default/a 1 term 9", "Policy/default/b 2 term 9"]);
});

test("the cleanup of deleted resources stops when its replica loses leadership during a write", async () => {
  policies.meanwhile = () => {
    term = undefined;
  };
  await pass(HOUR_MS);
  expect(policies.calls).toEqual(["Policy/default/a 1 term 7"]);
});

test("the cleanup of deleted resources retries a failed write an hour later", async () => {
  policies.meanwhile = () => {
    throw new Error("no quorum");
  };
  await pass(HOUR_MS);
  expect(policies.calls).toHaveLength(1);
  expect(log.lines.join("\n")).toMatch(/could not be cleared/);
  policies.meanwhile = () => undefined;
  await pass(HOUR_MS);
  expect(policies.calls.slice(1)).toEqual([
    "Policy/default/a 1 term 7",
    "Policy/default/b 2 term 7",
  ]);
});

test("the cleanup of deleted resources starts no write after it is stopped", async () => {
  policies.meanwhile = () => janitor.stop();
  await pass(3 * HOUR_MS);
  expect(policies.calls).toEqual(["Policy/default/a 1 term 7"]);
});
