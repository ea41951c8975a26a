/** Evidence from another time, another backend or another cause must not move requests. */
import { expect, test, vi } from "vitest";
import { aFailoverAgent, meshEndpoints } from "../../../test/support/proxy/failover-agent.ts";
import { modelExchange } from "../../../test/support/proxy/model-exchange.ts";
import type { Exchange } from "../exchange.ts";

const backups = (prefix: string, version = "v1") =>
  meshEndpoints(prefix, 1, { version }).map((one) => ({ ...one, priority: 1 }));

/** The status of a response, or how the attempt ends without one. */
type Reaction = number | "hangs" | "closed";

function aCaller(primaries = 1) {
  const agent = aFailoverAgent();
  const endpoints = [...meshEndpoints("p", primaries), ...backups("b")];
  agent.publish("orders", endpoints, {});
  const caller = {
    ...agent,
    endpoints,
    react: (_request: string, _id: string): Reaction => 200,
    /** @returns the instances that get the request's attempts */
    send(request: string, more: Partial<Exchange> = {}): string[] {
      const [method = "", path = ""] = request.split(" ");
      const ids: string[] = [];
      const attempt: Exchange["attempt"] = ({ address }, _limits, _route, timeoutMs, listener) => {
        const reaction = caller.react(request, address.value);
        ids.push(address.value);
        agent.clock.after(reaction === "hangs" ? timeoutMs : 5, () => {
          if (typeof reaction === "number") listener.attemptEnded("responded", reaction, "");
          else listener.attemptEnded(reaction === "hangs" ? "timed-out" : "connect-failed", 0, "");
        });
      };
      agent.plane.path.handle(
        modelExchange({ method, path, attempt, reject: () => undefined, ...more }),
      );
      return ids;
    },
    /** Sends a read and a write each second. @returns the instances that got the reads */
    async run(seconds: number, variants: readonly Partial<Exchange>[] = [{}]): Promise<string[]> {
      const readers = new Set<string>();
      for (let second = 0; second < seconds; second++) {
        for (const more of variants) {
          for (const id of caller.send("GET /a", more)) readers.add(id);
          caller.send("POST /w", more);
        }
        await agent.pass(1_000);
      }
      return [...readers].sort();
    },
    ejections: () => agent.plane.table.lookup("default", "orders")?.stats.ejections,
  };
  return caller;
}

test("a backup that served writes in an earlier outage gets no reads once it is a standby again", async () => {
  const caller = aCaller();
  await caller.run(5);
  caller.publish("orders", [...meshEndpoints("p", 1, { state: "unhealthy" }), ...backups("b")], {});
  expect(await caller.run(10)).toEqual(["b0"]);
  caller.publish("orders", caller.endpoints, {});
  await caller.run(5);
  const writes: Record<string, number> = { p0: 500, b0: 405 };
  caller.react = (request, id) => (request === "GET /a" ? 200 : (writes[id] ?? 0));
  expect(await caller.run(60)).toEqual(["p0"]);
});

test("the backup of one subset does not vouch for that of another", async () => {
  const caller = aCaller();
  const others = [...meshEndpoints("q", 1, { version: "v2" }), ...backups("c", "v2")];
  const rules = [
    { matches: [{ headers: { beta: "1" } }], backends: [{ subset: { version: "v2" } }] },
    { backends: [{ subset: { version: "v1" } }] },
  ];
  caller.publish("orders", [...caller.endpoints, ...others], { Route: { rules } });
  const variants = [{}, { header: (name: string) => (name === "beta" ? "1" : "") }];
  await caller.run(5, variants);
  const writes: Record<string, number> = { p0: 500, q0: 500, b0: 200, c0: 405 };
  caller.react = (request, id) => (request === "GET /a" ? 200 : (writes[id] ?? 0));
  await caller.run(20, variants);
  expect(await caller.run(40, variants)).toEqual(["b0", "q0"]);
});

test.each<Reaction[]>([
  ["hangs", 500, 500],
  [500, 500, "hangs"],
])("errors and a timeout do not add up to an ejection: %s, %s, %s", async (...reactions) => {
  const caller = aCaller();
  await caller.run(3);
  for (const reaction of reactions) {
    caller.react = () => reaction;
    caller.send("POST /w");
    await caller.pass(20_000);
  }
  expect(caller.ejections()).toBe(0);
});

test("an instance that alternates between errors and timeouts is ejected", async () => {
  const caller = aCaller();
  await caller.run(3);
  for (const reaction of [500, "hangs", 500, "hangs", 500, 500] as const) {
    caller.react = () => reaction;
    caller.send("POST /w");
    await caller.pass(20_000);
  }
  expect(caller.ejections()).toBe(1);
});

test("one refused connection does not probe a whole large service", async () => {
  const caller = aCaller(200);
  await caller.pass(10_000);
  const suspected = vi.spyOn(caller.plane.ejections, "suspected");
  caller.react = vi.fn<() => Reaction>(() => 200).mockReturnValueOnce("closed");
  caller.send("GET /a");
  await caller.pass(100);
  expect([caller.ejections(), suspected.mock.calls.length < 3]).toEqual([1, true]);
});
