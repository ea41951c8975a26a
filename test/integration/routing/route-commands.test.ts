import { execFile } from "node:child_process";
import { chmodSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { readExamplePipelines } from "../../support/docs/example-pipelines.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { anAgent } from "../../support/mesh/agent.ts";
import { aMesh } from "../../support/mesh/mesh.ts";
import { aRoutedMesh, countResults, sendRoutedHttp1 } from "../../support/mesh/routed-mesh.ts";
import { aTerminal } from "../../support/programs/commands.ts";
import { WEIR_BUNDLE_PATH } from "../../support/programs/weir-process.ts";

async function anOperator() {
  const mesh = await aRoutedMesh();
  for (const id of ["v1", "v2"]) await mesh.instance(id);
  const terminal = aTerminal();
  terminal.address = mesh.address;
  return { mesh, terminal };
}

const ROUTE = `kind: Route
name: orders
spec:
  backends: [{ subset: { version: v1 } }]
  rules:
    - name: beta
      matches: [{ headers: { x-beta: 1 } }]
      backends: [{ subset: { version: v2 } }]
    - name: again
      matches: [{ headers: { X-Beta: 1 } }]
      backends: [{ subset: { version: 1.10 } }]
      timeout: 2s
`;

test("`weir apply` warns about likely mistakes in a Route, and rejects an invalid Route", async () => {
  const { mesh, terminal } = await anOperator();
  const agent = await anAgent(mesh.address, "subscribe: [orders]");
  terminal.write("route.yaml", ROUTE);
  expect(await terminal.run("apply -f route.yaml --wait")).toMatchObject({
    exit: 0,
    err: expect.stringMatching(
      /rule again is unreachable: beta takes.*\n.*version=1.10 has no healthy instance/,
    ),
  });
  expect((await terminal.run("explain orders --path /7 -H X-Beta:1")).out).toMatch(
    /rule beta\n.*version=v2 +100 % +1 +yes/s,
  );
  const { route } = JSON.parse((await terminal.run("explain orders -o json")).out);
  expect(route.steps).toMatchObject([{ rule: "default", chosen: "version=v1" }]);

  terminal.write("route.yaml", ROUTE.replace("2s", "soon"));
  expect(await terminal.run("apply -f route.yaml")).toMatchObject({
    exit: 2,
    err: expect.stringContaining(
      "route.yaml: spec.rules.1.timeout (line 12): soon is not a duration",
    ),
  });
  expect(
    (await sendRoutedHttp1(agent.listenAddress, "/", { headers: { "x-beta": "1" } })).body,
  ).toBe("v2");

  const page = async (address: string, path: string) =>
    (await fetch(`http://${address}${path}`)).text();
  const series =
    'route_requests_total{service="default/orders",rule="beta",backend="version=v2",code_class="success"} 1';
  expect(await page(agent.adminAddress, "/metrics")).toContain(`weir_agent_${series}`);
  await waitUntil(async () =>
    expect(await page(mesh.adminAddress, "/metrics")).toContain(`weir_${series}`),
  );
  expect(JSON.parse(await page(mesh.adminAddress, "/routes?service=orders")).routes).toMatchObject([
    { rule: "beta", backend: "version=v2", failedShare: 0 },
  ]);
  expect(JSON.parse(await page(mesh.adminAddress, "/rules?service=orders")).rules).toMatchObject([
    { name: "beta", matches: [{ headers: { "x-beta": "1" } }] },
    { name: "again", settings: ["timeout"] },
    { name: "default", backends: [{ name: "version=v1", share: 1 }] },
  ]);
});

test("a rollout without traffic is reported as stalled", async () => {
  const { terminal } = await anOperator();
  const start = "rollout start orders --to version=v2";
  expect(await terminal.run(`${start} --steps 50,10`)).toMatchObject({
    exit: 2,
    err: expect.stringContaining("must rise"),
  });
  expect(await terminal.run(`${start} --step-time 1s --step-timeout 1s --wait`)).toMatchObject({
    exit: 7,
    err: expect.stringContaining("stalled"),
  });
  expect(await terminal.run(`${start} --steps 50`)).toMatchObject({
    exit: 0,
    out: expect.stringMatching(/has begun already.*keeps its own settings\n.*too few to judge/),
  });
  expect((await terminal.run("rollout start orders --to version=v3")).exit).toBe(6);
  expect((await terminal.run("rollout pause orders --wait")).out).toContain(
    "paused at 1 % (steps [1] 10 50 100)",
  );
  expect((await terminal.run("rollout promote orders --wait")).exit).toBe(0);
  expect((await terminal.run("rollout status")).out).toMatch(/orders +version=v2 +promoted +100 %/);
});

test("commands that name a release neither report nor change another one", async () => {
  const { mesh, terminal } = await anOperator();
  const run = (words: string) =>
    terminal.run(`rollout ${words.replace(/v\d/, "orders --to version=$&")}`);
  expect(await run("status v2 --deadline 1s")).toMatchObject({
    exit: 7,
    err: expect.stringContaining("has not begun"),
  });
  await run("start v2");
  expect((await run("abort v3")).exit).toBe(3);
  expect((await run("promote v2 --wait")).exit).toBe(0);
  expect(await run("status orders --wait")).toMatchObject({
    exit: 0,
    err: expect.stringContaining("reporting the rollout to version=v2"),
  });
  await mesh.instance("v3");
  await run("start v3");
  expect((await run("status v2 --deadline 1s")).exit).toBe(0);
  expect((await run("abort v2")).exit).toBe(6);
  expect((await run("promote v3 --wait")).exit).toBe(0);
  expect(await run("status v2 --wait")).toMatchObject({
    exit: 1,
    out: expect.stringContaining("replaced"),
  });
  expect((await run("abort v2 --wait")).exit).toBe(0);
  expect((await run("status v3")).out).toContain("promoted");
});

test("a re-run succeeds and changes nothing, unless a broken instance registers under its label", async () => {
  const { mesh, terminal } = await anOperator();
  const run = (words: string) => terminal.run(`rollout ${words} orders --to version=v2`);
  const stored = async () => (await terminal.run("get rollout orders")).out;
  await run("start");
  await run("promote --wait");
  const promoted = await stored();
  expect((await run("start")).exit).toBe(0);
  expect(await run("status --deadline 1s")).toMatchObject({
    exit: 0,
    out: expect.stringContaining("promoted"),
    err: expect.stringContaining("watching for newly deployed instances"),
  });
  expect(await stored()).toBe(promoted);

  const waited = run("status --wait");
  const library = await aMesh(mesh.address, { subscribe: ["orders"] });
  const pick = async () => {
    const picked = await library.pick("orders");
    picked.end(picked.id === "v2-broken" ? "failure" : "success");
    return picked.id;
  };
  const timer = setInterval(() => void countResults(20, pick).catch(() => undefined), 50);
  onTestFinished(() => clearInterval(timer));
  await delay(2_000);
  await mesh.instance("v2-broken");
  expect(await waited).toMatchObject({
    exit: 1,
    out: expect.stringMatching(/failing.*\nthe instance v2-broken started after the verdict/),
  });
});

test("the Jenkins and GitHub Actions examples promote a good version and remove a bad version", async () => {
  const { jenkins, github } = readExamplePipelines();
  expect({ ...github, env: {} }).toEqual({ ...jenkins, env: {} });

  const { mesh, terminal } = await anOperator();
  const scripts = {
    weir: `exec "${process.execPath}" "${WEIR_BUNDLE_PATH}" "$@"`,
    "deploy.sh": 'echo "deployed $1" >> log',
    "undeploy.sh": 'echo "undeployed $1" >> log',
  };
  for (const [name, text] of Object.entries(scripts)) {
    terminal.write(name, `#!/bin/sh\n${text}\n`);
    chmodSync(join(terminal.folder, name), 0o755);
  }
  const pipeline = async (VERSION: string) => {
    const PATH = `${terminal.folder}:/usr/bin:/bin`;
    const own = {
      WEIR_SERVER: mesh.address,
      SERVICE: "orders",
      VERSION,
      STEPS: "50",
      STEP_TIME: "1s",
    };
    const options = { cwd: terminal.folder, env: { PATH, ...own } };
    const run = (line = "") => promisify(execFile)("sh", ["-c", line], options);
    try {
      for (const line of [github.start, ...github.steps]) await run(line);
      return 0;
    } catch (error) {
      await run(github.cleanUp);
      return (error as { code: number }).code;
    }
  };
  // Generates traffic with `pick` only, so that a busy machine cannot make one version look slower.
  const library = await aMesh(mesh.address, { subscribe: ["orders"] });
  const pick = async () => {
    const picked = await library.pick("orders");
    picked.end(picked.id === "v3" ? "failure" : "success");
    return picked.id;
  };
  const timer = setInterval(() => void countResults(50, pick).catch(() => undefined), 50);
  onTestFinished(() => clearInterval(timer));

  expect(await pipeline("v2")).toBe(0);
  expect(await countResults(20, pick)).toEqual({ v2: 20 });
  await mesh.instance("v3");
  expect(await pipeline("v3")).toBe(1);
  expect(await countResults(20, pick)).toEqual({ v2: 20 });
  expect(readFileSync(join(terminal.folder, "log"), "utf8")).toBe(
    "deployed v2\ndeployed v3\nundeployed v3\n",
  );
});
