import { expect, test } from "vitest";
import { seededRandom } from "../../../test/support/determinism/seeded-random.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import { AccessIndex, firstPositions } from "./access-index.ts";
import type { AccessRule } from "./access-rules.ts";

const SERVICE = "shop/orders" as ServiceKey;

/** Each caller with all patterns that name it, as the manual describes them. */
const CALLERS: Readonly<Record<string, readonly string[]>> = {
  "spiffe://weir/ns/shop/svc/web": ["*", "web", "shop/web", "shop/*"],
  "spiffe://weir/ns/shop/svc/job": ["*", "job", "shop/job", "shop/*"],
  "spiffe://weir/ns/lab/svc/web": ["*", "lab/web", "lab/*"],
  "spiffe://weir/operator/web": ["*"],
  "": [],
};
const PATTERNS = [...new Set(Object.entries(CALLERS).flat(2))].filter(Boolean);
const METHODS = ["GET", "POST", "PUT", "CONNECT"];
const PATHS = ["/", "/a", "/a/", "/ab", "/a/b", "/a/b/c", "/b", "/b/a"];

/** Each target with the form that a path rule forwards; `undefined` if no path rule may match it. */
const TARGETS: readonly (readonly [string, string | undefined])[] = [
  ...[...PATHS, "/c", "/abc", "/a/b/c/d", "/a*", "/A"].map((path) => [path, path] as const),
  ["/a?next=/b", "/a?next=/b"],
  ["/c?/a", "/c?/a"],
  ["//a//b?x", "/a/b?x"],
  ["/a/../b", "/b"],
  ["/%61", "/a"],
  ["/a/..%2Fb", undefined],
  ["*", undefined],
  ["", undefined],
];

function namesCaller({ callers = [], anonymous }: AccessRule, id: string): boolean {
  if (id === "") return anonymous === true;
  return callers.some((pattern) => pattern === id || CALLERS[id]?.includes(pattern));
}

function listsPath({ paths = [] }: AccessRule, normal: string): boolean {
  const [path = ""] = normal.split("?");
  return paths.some((one) =>
    one.at(-1) === "*" ? path.startsWith(one.slice(0, -1)) : one === path,
  );
}

function expectedTarget(
  own: readonly AccessRule[],
  method: string,
  [sent, normal]: (typeof TARGETS)[number],
): string | undefined {
  const isTcp = sent === "";
  const rules = own.filter(({ methods }) => !methods || (!isTcp && methods.includes(method)));
  if (rules.some(({ paths }) => paths === undefined)) return sent;
  return normal !== undefined && rules.some((rule) => listsPath(rule, normal)) ? normal : undefined;
}

function randomRules(random: () => number): AccessRule[] {
  const some = (items: readonly string[], omitted: number): string[] | undefined =>
    random() < omitted ? undefined : items.filter(() => random() < 1.5 / items.length);
  const rule = (): AccessRule => ({
    callers: some(PATTERNS, 0.2),
    anonymous: random() < 0.3,
    methods: some(METHODS, 0.4),
    paths: some([...PATHS, ...PATHS.map((path) => `${path}*`)], 0.15),
  });
  // The unused rules spread the others over many machine words.
  const unused = (): AccessRule[] => Array(Math.floor(random() * 40)).fill({ callers: ["other"] });
  return Array.from({ length: random() * 8 }, () => [...unused(), rule()]).flat();
}

test("the index admits and refuses exactly the requests that the rules describe", () => {
  const random = seededRandom(1);
  const counts = { admitted: 0, refused: 0 };
  const wrong: unknown[] = [];
  for (let round = 0; round < 120; round++) {
    const rules = randomRules(random);
    const index = new AccessIndex(rules);
    for (const id of Object.keys(CALLERS)) {
      const set = index.rulesFor(id, SERVICE);
      const own = rules.filter((rule) => namesCaller(rule, id));
      expect(firstPositions(set, 3)).toEqual(own.slice(0, 3).map((rule) => rules.indexOf(rule)));
      for (const [method, target] of METHODS.flatMap((a) => TARGETS.map((b) => [a, b] as const))) {
        const expected = expectedTarget(own, method, target);
        counts[expected === undefined ? "refused" : "admitted"]++;
        if (index.match(set, method, target[0]) !== expected) wrong.push({ own, method, target });
      }
    }
  }
  expect(wrong.slice(0, 1)).toEqual([]);
  expect(Math.min(counts.admitted, counts.refused)).toBeGreaterThan(5_000);
});

test("a request reads no rule, because the index has read them all", () => {
  let reads = 0;
  const counted = <Value extends object>(value: Value): Value =>
    new Proxy(value, {
      get(target, key) {
        reads++;
        return Reflect.get(target, key);
      },
    });
  const rules = Array.from({ length: 100 }, (_, n) =>
    counted({ callers: counted(["web"]), paths: counted([`/exact/${n}`, `/under/${n}/*`]) }),
  );
  const index = new AccessIndex(counted(rules));
  reads = 0;
  const own = index.rulesFor("spiffe://weir/ns/shop/svc/web", SERVICE);
  const targets = ["/exact/99", "/under/99/a", "/under/100/a"];
  expect(targets.map((one) => index.match(own, "GET", one))).toEqual([
    "/exact/99",
    "/under/99/a",
    undefined,
  ]);
  expect(reads).toBe(0);
});
