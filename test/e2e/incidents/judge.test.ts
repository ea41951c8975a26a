import { expect, test } from "vitest";
import { type Cause, type Finding, judgeIncident, newProblems, type Parties } from "./judge.ts";

const PARTIES: Parties = {
  services: ["orders", "carts"],
  machines: [
    { name: "birch", ip: "10.0.0.1" },
    { name: "cedar", ip: "10.0.0.12" },
    { name: "hazel", ip: "10.0.0.13" },
  ],
};

const CAUSES = {
  service: { culprits: ["orders"], equals: ["orders-1", "orders-2"] },
  method: { culprits: ["orders"], details: [["Pay"]] },
  instance: {
    culprits: ["orders", "orders-1"],
    context: ["birch"],
    details: [["orders-1"]],
    siblings: ["orders-2"],
  },
  version: { culprits: ["orders"], details: [["v2.7.0"], ["orders-3", "orders-4"]] },
  route: { culprits: ["orders"], details: [["Route"]] },
  machine: { culprits: ["birch"] },
  path: { culprits: ["birch", "cedar"], details: [["birch", "cedar"]] },
} satisfies Record<string, Cause>;

function finding(subject: string, what = "", severity = "error"): Finding {
  return { id: "any", severity, subject, what };
}

test.each<[keyof typeof CAUSES, string, string, string]>([
  ["service", "default/orders", "Calls fail, and carts is affected.", "cause first"],
  ["service", "carts", "Calls fail, perhaps because of orders.", "wrong"],
  ["service", "orders, carts", "Calls fail.", "wrong"],
  ["service", "orders-2", "Calls fail.", "wrong"],
  ["service", "orders", "orders-2 fails.", "wrong"],
  ["service", "orders", "orders-2 and orders-1 fail.", "cause first"],
  ["instance", "orders", "orders-1 fails, unlike orders-2.", "cause first"],
  ["instance", "orders", "orders-2 fails, unlike orders-1.", "wrong"],
  ["service", "server", "The event loop was blocked.", "wrong"],
  ["method", "orders", "Calls of shop.Orders/Pay fail.", "cause first"],
  ["method", "orders", "POST /orders/pay fails.", "cause first"],
  ["method", "orders", "The payload is refused.", "wrong"],
  ["instance", "orders", "The instance orders-1 hangs.", "cause first"],
  ["instance", "instance orders-1 on 10.0.0.1", "", "cause first"],
  ["instance", "orders", "The instance orders-12 hangs.", "wrong"],
  ["instance", "machine birch", "The instance orders-1 hangs.", "wrong"],
  ["version", "orders", "Version v2.7.0 fails.", "cause first"],
  ["version", "orders", "orders-3 and orders-4 fail.", "cause first"],
  ["version", "orders", "orders-3 fails.", "wrong"],
  ["route", "route orders", "", "cause first"],
  ["route", "orders", "Requests time out.", "wrong"],
  ["machine", "machine 10.0.0.1", "It affects orders.", "cause first"],
  ["machine", "machine 10.0.0.12", "", "wrong"],
  ["machine", "agent birch:16001", "Its connection from 10.0.0.1 was lost.", "wrong"],
  ["machine", "orders", "The instance on birch is gone.", "wrong"],
  ["path", "birch->10.0.0.12", "", "cause first"],
  ["path", "network", "Calls from cedar to birch are slow, and affect carts.", "cause first"],
  ["path", "machine birch", "Calls are slow.", "wrong"],
  ["path", "birch and hazel", "Calls from cedar are slow too.", "wrong"],
])("for a faulty %s, the finding '%s: %s' is %s", (cause, subject, what, outcome) => {
  expect(judgeIncident(finding(subject, what), [], CAUSES[cause], PARTIES).outcome).toBe(outcome);
});

test("an incident is missed if the first finding is absent, a note, or older than the fault", () => {
  const old = finding("orders", "", "warning");
  for (const first of [undefined, finding("orders", "", "info"), old])
    expect(judgeIncident(first, [old], CAUSES.service, PARTIES).outcome).toBe("missed");
});

test("only errors and warnings that are new or have changed their severity are new problems", () => {
  const before = [finding("orders", "2 calls", "warning"), finding("birch", "", "info")];
  const fresh = [finding("carts"), finding("birch", "", "warning")];
  const after = [finding("orders", "3 calls", "warning"), finding("cedar", "", "info"), ...fresh];
  expect(newProblems(before, after)).toEqual(fresh);
});
