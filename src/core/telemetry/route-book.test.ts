import { expect, test } from "vitest";
import { serviceKey } from "../model/names.ts";
import { RouteBook } from "./route-book.ts";
import { SERVED_NOTHING } from "./traffic-report.ts";

const KEY = serviceKey("default", "orders");
const ROUTE = { rule: "api", backend: "v2", succeeded: 45, failed: 5, latencySumMs: 200 };

const report = (...routes: (typeof ROUTE)[]) => ({
  ...{ namespace: "default", service: "orders", routes },
  ...SERVED_NOTHING,
});

test("figures are of all replicas, and totals of this one's agents", () => {
  const book = new RouteBook();
  for (let second = 0; second < 30; second++)
    for (const isOwn of [true, false]) book.record(report(ROUTE), isOwn, second * 1_000);
  expect(book.figuresOf(KEY, 29_500)).toMatchObject([
    {
      perSecond: expect.closeTo(100, -0.5),
      failedShare: expect.closeTo(0.1),
      meanMs: expect.closeTo(4),
    },
  ]);
  expect([...book.totals()]).toMatchObject([[KEY, { succeeded: 30 * 45, failed: 30 * 5 }]]);
});

test("agents cannot fill it, and silent rules are forgotten", () => {
  const book = new RouteBook();
  const many = Array.from({ length: 5_000 }, (_, i) => ({ ...ROUTE, rule: `r${i}` }));
  book.record(report({ ...ROUTE, rule: "x".repeat(600) }, ...many), true, 0);
  book.forgetSilent(600_000);
  const figures = book.figuresOf(KEY, 0);
  expect([figures.length, figures[0]?.rule]).toEqual([4_000, "r0"]);
  book.forgetSilent(600_001);
  expect(book.figuresOf(KEY, 0)).toEqual([]);
});
