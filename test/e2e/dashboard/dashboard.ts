import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { isDeepStrictEqual } from "node:util";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { findChromium } from "../../support/third-party/chromium.ts";
import {
  type ControlPlane,
  startControlPlane,
  waitUntilSettled,
} from "../harness/control-plane.ts";
import { buildRunOutcome, type RunOutcome, type RunScale } from "../harness/scale.ts";
import { type Program, type SpawnedProgram, Stage } from "../harness/stage.ts";
import { type DashboardPageDriver, openDashboard } from "./dashboard-page.ts";
import { incident } from "./incident.ts";
import { largeMesh } from "./large-mesh.ts";
import { replicas } from "./replicas.ts";
import { runScenario, type Scenario } from "./scenario.ts";
import { secured } from "./secured.ts";

const SHOP = fileURLToPath(new URL("../harness/shop-worker.ts", import.meta.url));

/** The startup timeout, long enough for 200 registrations on a busy machine. */
const START_MS = 90_000;

/** The charts in the screenshots need two minutes of data. */
const PICTURES_AFTER_MS = 125_000;

const SERVICE = "catalog";

/** A Route without instances, as a gateway has, and the Access of a service that has not started. */
const RESOURCES = `
- kind: Route
  name: edge
  spec:
    rules:
      - name: storefront
        matches: [{ host: shop.example.com, headers: { x-note: "<b>text</b>" } }]
        backends: [{ service: ${SERVICE} }]
- kind: Access
  name: planned
  spec: { allow: [{ callers: [edge], methods: [GET], paths: ["/plans/*"] }] }
`;

/** The small scale omits these scenarios, because each waits for real timeouts or starts many processes. */
const SCENARIOS: Readonly<Record<string, Scenario>> = {
  incident,
  "large-mesh": largeMesh,
  replicas,
  secured,
};

/** Runs the shop and then the scenarios. `--only` selects `shop` or one scenario. */
export async function runDashboardTest(
  scale: RunScale,
  say: (line: string) => void,
): Promise<RunOutcome> {
  const browser = findChromium();
  if (browser === undefined) {
    throw new Error("no browser is installed; try: apt-get install chromium");
  }
  const all = ["shop", ...Object.keys(SCENARIOS)];
  const { only = scale.isSmall ? "shop" : undefined } = scale;
  if (only !== undefined && !all.includes(only))
    throw new Error(`--only must be one of ${all.join(", ")}`);
  const figures: Record<string, number> = {};
  const shortfalls: string[] = [];
  for (const name of only === undefined ? all : [only]) {
    say(name);
    const scenario = SCENARIOS[name];
    const outcome = await (scenario
      ? runScenario(scenario, browser, say)
      : runShop(scale, browser, say));
    for (const [figure, value] of Object.entries(outcome.result.figures))
      figures[figure] = (figures[figure] ?? 0) + value;
    shortfalls.push(...outcome.shortfalls.map((text) => `${name}: ${text}`));
  }
  return buildRunOutcome("dashboard", figures, shortfalls);
}

/**
 * Compares the dashboard in a browser with the API while a mesh grows from 0 to 50 services. Drains one instance and
 * evicts another from the page, and kills a third.
 */
function runShop(
  { settleAfter, dashboard: scale }: RunScale,
  browser: string,
  say: (line: string) => void,
): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const plane = await startControlPlane(stage, { settleAfter });
    const page = await openDashboard(stage, browser, plane.adminAddress);
    await page.shows("No service has registered yet");
    await page.check("without services");
    const size = [String(scale.services), String(scale.instancesEach)];
    const shop = stage.script("shop", SHOP, [plane.address, ...size]);
    await waitForOutput(shop, "calling");
    const startedAtMs = performance.now();
    await page.showsRate();
    const seconds = (performance.now() - startedAtMs) / 1_000;
    stage.note(`the first rate is shown ${seconds.toFixed(1)} s after the first request`);
    await waitUntilSettled(plane);
    const differences = await page.differences();
    await checkViews(page);
    const failures = [...differences, ...(await changeInstances(stage, plane, page))];
    await checkConfiguration(stage, plane, page);
    if (scale.pictures !== undefined) {
      const sinceMs = performance.now() - startedAtMs;
      await sleep(Math.max(0, PICTURES_AFTER_MS - sinceMs));
      await takePictures(page, scale.pictures);
    }
    const figures = {
      seconds_to_first_rate: Number(seconds.toFixed(2)),
      console_errors: page.errors.length,
      accessibility_violations: page.violations.length,
    };
    return buildRunOutcome("dashboard", figures, [...failures, ...page.errors, ...page.violations]);
  });
}

/** Checks the accessibility of every view, in both themes and on a narrow screen. */
async function checkViews(page: DashboardPageDriver): Promise<void> {
  const views = [
    "#/",
    `#/services/default/${SERVICE}`,
    "#/topology",
    "#/events",
    "#/agents",
    "#/alarms",
    "#/check",
  ];
  for (const look of ["light", "dark", "narrow"] as const) {
    await page.look(look);
    for (const view of views) {
      await page.open(view);
      await page.check(`${view} ${look}`);
    }
  }
  await page.look("light");
}

/** @returns a description of each failed check */
async function changeInstances(
  stage: Stage,
  plane: ControlPlane,
  page: DashboardPageDriver,
): Promise<string[]> {
  const killed = stage.script("killed", SHOP, [plane.address, SERVICE, "killed"]);
  await waitForOutput(killed, "registered");
  await page.open(`#/services/default/${SERVICE}`);
  await page.weigh(`${SERVICE}-1`, 250);
  const drained = await page.change("Drain", `${SERVICE}-1`, "Safe to stop");
  await page.change("Evict", `${SERVICE}-2`, "The instance was evicted");
  await kill(killed);
  stage.note(`${SERVICE}-1 is drained, ${SERVICE}-2 evicted, and another one killed`);
  await waitUntil("the killed instance is gone", async () => {
    return !(await page.instances()).some(({ id }) => id === "killed");
  });
  await waitUntil("the page finds what weir check finds", async () => {
    const listed = await fetch(`http://${plane.adminAddress}/findings`);
    const command = ["check", "--server", plane.address, "-o", "json"];
    const { findings } = JSON.parse((await stage.command(command)).stdout) as Report;
    return kindsOf((await listed.json()) as Report["findings"]) === kindsOf(findings);
  });
  const states = await statesOf(plane.adminAddress);
  const shown = Object.fromEntries((await page.instances()).map(({ id, state }) => [id, state]));
  await page.open("#/events");
  const events = await page.events(3);
  const expected = [`killed Expired`, `${SERVICE}-2 Evicted`, `${SERVICE}-1 Draining`];
  return [
    ...(drained.includes("stopped using the instance") ? [] : [`the drain ended with: ${drained}`]),
    ...(isDeepStrictEqual(states, shown)
      ? []
      : [`instances are ${JSON.stringify(states)}, but ${JSON.stringify(shown)} is shown`]),
    ...(events.join() === expected.join() ? [] : [`events are ${events}, not ${expected}`]),
  ];
}

/** Follows resources from their creation to their deletion. Throws if a page lacks an expected text. */
async function checkConfiguration(
  stage: Stage,
  plane: ControlPlane,
  page: DashboardPageDriver,
): Promise<void> {
  const file = join(stage.directory, "resources.yaml");
  await writeFile(file, RESOURCES);
  await stage.commandOutput(["apply", "-f", file, "--server", plane.address]);
  await page.open("#/");
  await page.shows("Route only");
  await page.open("#/services/default/edge");
  await page.shows("Hosts: shop.example.com");
  await page.shows("header x-note is <b>text</b>");
  await page.open("#/services/default/planned");
  await page.shows("GET /plans/*");
  await page.check("a service without instances");
  await stage.commandOutput(["delete", "-f", file, "--server", plane.address]);
  await page.shows("There is no service planned");
  await page.open("#/events");
  await page.shows("deleted the Route default/edge");
}

interface Report {
  readonly findings: readonly { readonly id: string; readonly subject: string }[];
}

function kindsOf(findings: Report["findings"]): string {
  const kinds = findings.map(({ id, subject }) => `${id} ${subject}`);
  return kinds.sort().join();
}

async function statesOf(admin: string): Promise<Record<string, string>> {
  const page = await fetch(`http://${admin}/instances?service=${SERVICE}`);
  const instances = (await page.json()) as { readonly id: string; readonly state: string }[];
  return Object.fromEntries(instances.map(({ id, state }) => [id, state]));
}

async function takePictures(page: DashboardPageDriver, folder: string): Promise<void> {
  const views = {
    services: "#/",
    service: `#/services/default/${SERVICE}`,
    topology: "#/topology",
    events: "#/events",
  };
  for (const [name, view] of Object.entries(views)) {
    await page.open(view);
    await page.picture(`${folder}/dashboard-${name}.webp`);
  }
}

async function kill(program: Program): Promise<void> {
  program.signal("SIGKILL");
  await program.exited;
}

/** Resolves when the program prints `line`. */
function waitForOutput({ child, exited }: SpawnedProgram, line: string): Promise<void> {
  return new Promise((resolve, reject) => {
    let text = "";
    child.stdout?.on("data", (piece: Buffer) => {
      text += piece.toString();
      if (text.includes(line)) resolve();
    });
    void exited.then((how) => reject(new Error(`it ended with ${how} before it said ${line}`)));
    setTimeout(() => reject(new Error(`it did not say ${line} in time`)), START_MS).unref();
  });
}
