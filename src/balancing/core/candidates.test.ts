import * as fc from "fast-check";
import { expect, test } from "vitest";
import { endpointNamed, failedHealth } from "../../../test/support/proxy/loads.ts";
import type { Endpoint, EndpointState } from "../../shared/core/endpoint.ts";
import { selectLevels } from "./candidates.ts";
import { EndpointLoad } from "./endpoint-load.ts";

type Shape = [state: EndpointState, priority: number, weight: number];

/** Formats each level as its endpoint ids and its share in percent, such as `ab 60 ef 40`. Omits a share of 100. */
function candidatesOf(shapes: readonly Shape[], ejected = ""): string {
  const loads = shapes.map(
    ([state, priority, weight], i) =>
      new EndpointLoad(endpointNamed("abcdefgh"[i] ?? "x", { state, priority, weight })),
  );
  for (const load of loads) {
    if (ejected.includes(load.endpoint.id)) load.health = failedHealth("connect", "refused", 0);
  }
  return selectLevels(loads)
    .map(({ loads: [...members], share }) => {
      const ids = members.map(({ endpoint }) => endpoint.id).join("");
      return share === 1 ? ids : `${ids} ${Math.round(100 * share)}`;
    })
    .join(" ");
}

test.each<{ shapes: Shape[]; picked: string; because: string }>([
  { shapes: [], picked: "", because: "without endpoints there are no candidates" },
  {
    shapes: [
      ["healthy", 0, 100],
      ["suspect", 0, 100],
      ["unhealthy", 0, 100],
      ["draining", 0, 100],
    ],
    picked: "ab",
    because: "suspect endpoints still serve",
  },
  {
    shapes: [
      ["unhealthy", 0, 100],
      ["draining", 0, 100],
    ],
    picked: "b",
    because: "draining serves when nothing else can",
  },
  { shapes: [["unhealthy", 0, 100]], picked: "", because: "unhealthy never serves" },
  {
    shapes: [
      ["healthy", 1, 100],
      ["healthy", 0, 100],
      ["healthy", 2, 100],
      ["suspect", 0, 1],
    ],
    picked: "bd",
    because: "masters serve while any of them can",
  },
  {
    shapes: [
      ["unhealthy", 0, 100],
      ["healthy", 2, 100],
      ["healthy", 1, 100],
    ],
    picked: "c",
    because: "the next backup takes over",
  },
  {
    shapes: [
      ["draining", 0, 100],
      ["healthy", 1, 100],
    ],
    picked: "b",
    because: "a backup is better than a draining master",
  },
  {
    shapes: [
      ["healthy", 0, 0],
      ["healthy", 1, 100],
    ],
    picked: "b",
    because: "a master of weight 0 receives nothing while a backup can serve",
  },
  {
    shapes: [
      ["draining", 0, 100],
      ["healthy", 3, 0],
    ],
    picked: "b",
    because: "draining with weight 0 comes last, but is still a candidate",
  },
])("the endpoints $picked receive requests, because $because", ({ shapes, picked }) => {
  expect(candidatesOf(shapes)).toBe(picked);
});

test.each<{ shapes: Shape[]; ejected: string; picked: string; because: string }>([
  {
    shapes: [
      ["healthy", 0, 100],
      ["healthy", 0, 100],
    ],
    ejected: "a",
    picked: "b",
    because: "the others take the requests",
  },
  {
    shapes: [
      ["healthy", 0, 100],
      ["healthy", 1, 100],
    ],
    ejected: "a",
    picked: "b",
    because: "a backup is better than a master that cannot be connected",
  },
  {
    shapes: [
      ["healthy", 0, 100],
      ["healthy", 0, 0],
      ["unhealthy", 0, 100],
    ],
    ejected: "ab",
    picked: "a",
    because: "trying is better than failing",
  },
  {
    shapes: [
      ["healthy", 0, 100],
      ["draining", 0, 100],
    ],
    ejected: "a",
    picked: "a",
    because: "a drain is SAFE although this agent cannot connect to the others",
  },
])(
  "when $ejected is unreachable, requests go to $picked, because $because",
  ({ shapes, ejected, picked }) => {
    expect(candidatesOf(shapes, ejected)).toBe(picked);
  },
);

const MASTER: Shape = ["healthy", 0, 100];
const BACKUP: Shape = ["healthy", 1, 100];
const LOST: Shape = ["unhealthy", 0, 100];

test.each<{ shapes: Shape[]; ejected?: string; picked: string; because: string }>([
  {
    shapes: [MASTER, MASTER, MASTER, MASTER, MASTER, LOST, BACKUP],
    picked: "abcde",
    because: "the others have room for a sixth",
  },
  {
    shapes: [MASTER, MASTER, LOST, LOST, BACKUP, BACKUP],
    picked: "ab 60 ef 40",
    because: "backups take what masters have no room for",
  },
  {
    shapes: [MASTER, MASTER, MASTER, MASTER, BACKUP, BACKUP],
    ejected: "cd",
    picked: "ab",
    because: "the requests of ejected endpoints stay within their priority",
  },
  {
    shapes: [MASTER, LOST, LOST, LOST, BACKUP],
    picked: "a 50 e 50",
    because: "a single backup does not get more than a master",
  },
  {
    shapes: [MASTER, LOST, ["healthy", 1, 25], ["healthy", 2, 100]],
    picked: "a 60 c 15 d 25",
    because: "the next level takes what is still left",
  },
  {
    shapes: [MASTER, ["draining", 0, 100], ["healthy", 0, 0], BACKUP],
    picked: "a",
    because: "drains and weight 0 are decisions, not failures",
  },
  { shapes: [MASTER, LOST, LOST, LOST], picked: "a", because: "there are no backups" },
])(
  "requests are divided among primaries and backups as $picked, because $because",
  ({ shapes, ejected, picked }) => {
    expect(candidatesOf(shapes, ejected)).toBe(picked);
  },
);

test("selectLevels groups endpoints into levels sorted by priority, the levels' traffic shares sum to 1, and a level is empty only if all endpoints are unhealthy", async () => {
  const endpoint = fc
    .record({
      state: fc.constantFrom<EndpointState>("healthy", "unhealthy", "suspect", "draining"),
      priority: fc.nat(2),
      weight: fc.constantFrom(0, 100),
    })
    .map((shape): Endpoint => endpointNamed("e", shape));
  await fc.assert(
    fc.property(fc.array(endpoint), (endpoints) => {
      const levels = selectLevels(endpoints.map((content) => new EndpointLoad(content)));
      const isDown = endpoints.every(({ state }) => state === "unhealthy");
      expect(levels.some(({ loads }) => loads.length === 0)).toBe(isDown);
      expect(levels.reduce((sum, { share }) => sum + share, 0)).toBeCloseTo(1, 9);
      const priorities = levels.map(({ priority }) => priority);
      expect(priorities).toEqual([...new Set(priorities)].sort());
      for (const { loads, priority } of levels) {
        expect(loads.every(({ endpoint: { priority: own } }) => own === priority)).toBe(true);
      }
    }),
  );
});
