import { expect, test } from "vitest";
import { aTrafficReport } from "../../../../../test/support/telemetry/traffic-reports.ts";
import { resultOfResponse } from "../../../../proxy/core/outcome.ts";
import { BUILD_FILES, cohortOf } from "../../../../telemetry/core/cohort.ts";
import { RequestCounter } from "../../../../telemetry/core/request-counter.ts";
import { trafficCodec } from "../../../../telemetry/wire/traffic.ts";
import { DEFAULT_SETTINGS } from "./rollout-spec.ts";
import { samplesByInstance } from "./samples.ts";
import { type RolloutVersion, StepTraffic } from "./step-traffic.ts";

type Requests = readonly [
  count: number,
  status: number,
  visitor?: number | "all",
  path?: string,
  ms?: number,
];

const USUAL: Requests = [1_000, 200];
const [OLD_SCRIPT, NEW_SCRIPT] = ["/assets/cart-BxK2mQpa.js", "/assets/cart-DfW7tLze.js"];

/** Judges requests that were counted as an agent counts them, and sent over the wire. */
function judge(fresh: readonly Requests[], old: readonly Requests[] = [USUAL]) {
  const traffic = new StepTraffic(1_000, 0);
  for (const [version, all] of Object.entries({ fresh, old }) as [RolloutVersion, Requests[]][]) {
    const counter = new RequestCounter();
    for (const [count, status, visitor = "all", path = "/", ms = 20] of all)
      for (let n = 0; n < count; n++)
        counter.add(
          `GET ${path}`,
          "a",
          resultOfResponse(status),
          ms,
          cohortOf(path, resultOfResponse(status), visitor === "all" ? n : visitor),
        );
    const [bytes] = trafficCodec.encode([
      aTrafficReport({ endpoints: [{}], requests: counter.take() }),
    ]);
    for (const [, samples] of trafficCodec
      .decode(bytes as Uint8Array)
      .sums.flatMap(samplesByInstance))
      traffic.add({ side: "callers", version, samples, isWarm: true }, 0);
  }
  return traffic.compare({ ...DEFAULT_SETTINGS, baseline: undefined, needsEach: false }, 0).verdict
    .kind;
}

test.each<[string, Requests[], string]>([
  ["one visitor gets errors", [USUAL, [300, 500, 7]], "pass"],
  ["one visitor scans for pages", [USUAL, [300, 404, 7]], "pass"],
  ["one visitor has a page that fails", [USUAL, [300, 500, 7, "/export"]], "pass"],
  ["one visitor is slow", [USUAL, [300, 200, 7, "/", 900]], "pass"],
  ["all visitors get errors", [USUAL, [100, 500]], "fail"],
  ["all visitors are slow", [[1_000, 200, "all", "/", 90]], "fail"],
  ["a busy visitor hides the others' errors", [[50_000, 200, 7], USUAL, [100, 500]], "fail"],
])(
  "if at the new version %s, the verdict is the same as without any one visitor",
  (_, fresh, kind) => {
    expect(judge(fresh)).toBe(kind);
  },
);

test("one visitor's errors at the old version excuse no errors of the new one", () => {
  expect(judge([USUAL, [100, 500]], [USUAL, [300, 500, 7]])).toBe("fail");
});

test("with few clients, the errors of each one count", () => {
  expect(
    judge(
      [
        [1_000, 200, 1],
        [100, 500, 2],
      ],
      [[1_000, 200, 3]],
    ),
  ).toBe("fail");
});

test.each<[string, Requests[], string]>([
  [
    "lacks the old build's script",
    [
      [300, 404, "all", OLD_SCRIPT],
      [5, 200, "all", NEW_SCRIPT],
    ],
    "pass",
  ],
  ["lacks its own script", [[300, 404, "all", NEW_SCRIPT]], "fail"],
  ["has not found any script yet", [[10, 404, "all", OLD_SCRIPT]], "undecided"],
  ["fails on a script", [[300, 500, "all", OLD_SCRIPT]], "fail"],
  [
    "lacks a script that every build has",
    [
      [300, 404, "all", "/app.js"],
      [5, 200, "all", NEW_SCRIPT],
    ],
    "fail",
  ],
])("a new version that %s is judged correctly", (_, scripts, kind) => {
  const old: Requests[] = [USUAL, [300, 200, "all", OLD_SCRIPT], [300, 200, "all", "/app.js"]];
  expect(judge([USUAL, ...scripts], old)).toBe(kind);
});

test.each([
  ["/static/js/main.8f3a2b1c.chunk.js", true],
  ["/_next/static/chunks/app/page-1a2b3c4d5e6f7a8b.js", true],
  ["/assets/index-D_x-Ab1Q.css", true],
  ["/_next/data/Qk3xT0v9/cart.json", true],
  ["/_nuxt/BxKzmQpa.js", true],
  ["/assets/logo-BxKzmQpa.svg", true],
  ["/fonts/inter.8f3a2b1c.woff2", true],
  ["/js/jquery-3.7.1.min.js", false],
  ["/js/CheckoutForm.js", false],
  ["/javascripts/application.js", false],
  ["/media/8f3a2b1c8f3a2b1c.jpg", false],
  ["/orders/12345678", false],
])("%s is a file of one build: %s", (path, isOfBuild) => {
  expect(cohortOf(path, resultOfResponse(404), undefined)).toBe(
    isOfBuild ? BUILD_FILES : undefined,
  );
});
