import { expect, test } from "vitest";
import { FakeClock } from "../../../test/support/determinism/fake-clock.ts";
import type { LimitsSpec } from "../../routing/core/limits/limit-spec.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import type { Exchange } from "../exchange.ts";
import { InboundLimiter } from "./inbound-limiter.ts";
import { type RequestOriginResolver, readLimits, type ServiceLimits } from "./service-limits.ts";

const ORDERS = "default/orders" as ServiceKey;
const CALLERS: RequestOriginResolver = {
  place: "callers",
  callerOf: () => "",
  addressOf: () => "192.0.2.1",
};

const limitsOf = (spec: LimitsSpec, former?: ServiceLimits) =>
  readLimits(ORDERS, JSON.stringify(spec), former) as ServiceLimits;

const request = (key = "", more = {}) =>
  ({ traffic: "http", method: "GET", host: "", header: () => key, ...more }) as unknown as Exchange;

const passes = (limits: ServiceLimits, { path = "/", key = "", atMs = 0 } = {}) =>
  limits.refusal(request(key), path, CALLERS, atMs) === undefined;

test("a rate limit allows its burst, and then responds with 429 and a retry delay", () => {
  const limits = limitsOf({ rates: [{ name: "all", perSecond: 0.5, burst: 2 }] });
  expect([passes(limits), passes(limits)]).toEqual([true, true]);
  expect(limits.refusal(request("", { traffic: "grpc" }), "/", CALLERS, 500)).toMatchObject({
    status: 429,
    headers: [
      ["retry-after", "2"],
      ["grpc-retry-pushback-ms", "1500"],
    ],
  });
  expect([passes(limits, { atMs: 2_000 }), passes(limits, { atMs: 2_000 })]).toEqual([true, false]);
});

test("a request that exceeds its per-key limit consumes no token of the overall limit", () => {
  const each = { name: "each", perSecond: 1, per: "header:x-key" };
  const limits = limitsOf({ rates: [{ name: "all", perSecond: 2 }, each] });
  const results = [..."aaaabc"].map((key) => passes(limits, { key }));
  expect(results).toEqual([true, false, false, false, true, false]);
});

test("the rate limiter does not evict a busy key during a flood of other keys", () => {
  const limits = limitsOf({ rates: [{ name: "each", perSecond: 1, per: "header:x-key" }] });
  let allowed = 0;
  for (let i = 0; i < 30_000; i++) {
    passes(limits, { key: `key-${i}` });
    if (i % 1_000 === 0 && passes(limits, { key: "busy" })) allowed++;
  }
  expect(allowed).toBe(1);
});

test.each([
  ["/login?a=b", false],
  ["//login", false],
  ["/x/../%6Cogin", false],
  ["/x/..;/login", false],
  ["/logins", true],
])(
  "an exhausted rate limit on /login also covers other spellings of the path: %s (allowed: %s)",
  (path, is) => {
    const matches = [{ path: { prefix: "/login" } }];
    const limits = limitsOf({ rates: [{ name: "login", perSecond: 1, matches }] });
    passes(limits, { path: "/login" });
    expect(passes(limits, { path })).toBe(is);
  },
);

test("adding a rate limit does not refill the tokens of another", () => {
  const all = { name: "all", perSecond: 1 };
  const former = limitsOf({ rates: [all] });
  passes(former);
  expect(passes(limitsOf({ rates: [{ name: "new", perSecond: 9 }, all] }, former))).toBe(false);
});

test("an unsupported Limits document is rejected with the path of the invalid field", () => {
  expect(readLimits(ORDERS, '{"rates":[{"name":"a","perSecond":-1}]}', undefined)).toContain(
    "spec.rates.0.perSecond",
  );
});

function aListener(spec: LimitsSpec) {
  const [clock, limits] = [new FakeClock(), limitsOf(spec)];
  const seen: string[] = [];
  const program = {
    inFlight: 0,
    send({ path }: Exchange) {
      program.inFlight++;
      seen.push(path);
    },
    refuse: ({ path }: Exchange) => void seen.push(`refused ${path}`),
  };
  const limiter = new InboundLimiter(() => limits, program, clock);
  const admit = (path: string, id = "") =>
    limiter.admit(request("", { path, caller: { id } }), undefined);
  const end = () => {
    program.inFlight--;
    limiter.slotFreed();
  };
  return { clock, seen, admit, end };
}

test("requests above the concurrency limit wait in a bounded queue and start in order", () => {
  const { clock, seen, admit, end } = aListener({ concurrency: { max: 1, queue: 2, wait: "1s" } });
  for (const path of "abcd") admit(path);
  end();
  clock.advance(1_000);
  end();
  admit("e");
  expect(seen).toEqual(["a", "refused d", "b", "refused c", "e"]);
});

test("an inbound listener applies a per-caller rate limit to each verified caller separately", () => {
  const each = { name: "each", perSecond: 1, per: "caller", at: "instances" } as const;
  const { seen, admit } = aListener({ rates: [each, { name: "all", perSecond: 1 }] });
  for (const name of ["web", "web", "cart"]) admit(name, `spiffe://weir/ns/default/svc/${name}`);
  expect(seen).toEqual(["web", "refused web", "cart"]);
});
