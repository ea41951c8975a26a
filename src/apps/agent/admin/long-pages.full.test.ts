import { expect, test, vi } from "vitest";
import {
  anEndpoint,
  aSnapshot,
  ENDPOINT_A,
  ENDPOINT_B,
  TEST_EPOCH,
} from "../../../../test/support/client/endpoint-updates.ts";
import { startOrdersWatch, upstreamOf } from "../../../../test/support/client/watching.ts";
import { workPerTurn } from "../../../../test/support/harness/work-per-turn.ts";
import { aCaller } from "../../../../test/support/identity/rights.ts";
import type { ServiceEntry } from "../../../proxy/upstream/service-table.ts";
import { mergeCounters, packCounters } from "../workers/merged-counters.ts";
import { explainPage } from "./explain-page.ts";
import { type AdminPagesInput, adminPages } from "./pages.ts";
import { trafficPage } from "./traffic-page.ts";

const MANY = 1_000;

const { table, watch } = startOrdersWatch({ wantsAll: true, services: [] });
for (let i = 0; i < MANY; i++)
  table.apply({ ...aSnapshot([ENDPOINT_A, ENDPOINT_B]), service: `s${i}` }, TEST_EPOCH);
for (const { upstream } of table.entries())
  for (const load of upstream.loads) upstream.begin(load, 0);

/** Each service reads the clock, so the time counts the services. */
let readCount = 0;
const nowMs = (): number => ++readCount;
const traffic = () => trafficPage([...table.entries()], { nowMs });

test.each(["/endpoints", "/traffic"])("an agent reads its page %s in slices", async (path) => {
  const input: Partial<AdminPagesInput> = {
    services: () => table.entries(),
    watch: () => watch.state,
    nowMs,
    traffic,
  };
  const request = {
    path,
    query: new Map(),
    caller: aCaller("anonymous"),
    signal: new AbortController().signal,
  };
  const { result, most } = await workPerTurn(
    () => readCount,
    () => adminPages(input as AdminPagesInput)[path]?.(request),
  );
  expect(result?.body).toHaveProperty("services.length", MANY);
  expect(most).toBeLessThan(MANY / 2);
});

test("the counters of workers are added to the primary's, and keep the primary's times", async () => {
  const [worker, primary] = [await packCounters(await traffic()), await traffic()];
  const { services } = await mergeCounters(primary, structuredClone([worker, worker]));
  expect(services).toHaveLength(MANY);
  expect(services.at(-1)).toMatchObject({
    service: `default/s${MANY - 1}`,
    atMs: readCount,
    begun: 6,
    endpoints: [
      { id: "a", inFlight: 3 },
      { id: "b", inFlight: 3 },
    ],
  });
});

test("explaining a service does not list its primaries again for each endpoint", () => {
  const own = startOrdersWatch().table;
  own.apply(aSnapshot(Array.from({ length: 20 }, (_, i) => anEndpoint(`i${i}`))), TEST_EPOCH);
  const lists = vi.spyOn(upstreamOf(own).choiceOf(undefined), "primaries", "get");
  const page = explainPage([...own.entries()][0] as ServiceEntry, undefined, watch.state, 0);
  expect(page.endpoints).toHaveLength(20);
  expect(lists.mock.calls.length).toBeLessThan(20);
});
