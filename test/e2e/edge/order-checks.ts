import { setTimeout } from "node:timers/promises";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { ACME_ORDER_STEPS, BoulderMock } from "../../support/identity/boulder-mock.ts";
import { sendRoutedHttp1 } from "../../support/mesh/routed-mesh.ts";
import { type CheckRecorder, createCheckRecorder } from "../harness/checks.ts";
import { startControlPlane, waitUntilSettled } from "../harness/control-plane.ts";
import type { Stage } from "../harness/stage.ts";
import { applyRoutes } from "../routes/versions.ts";
import { startPebble } from "./pebble.ts";
import { STEP_TIMEOUT_MS, startGateway, type TestGateway } from "./site.ts";

const [SHOP, BLOG] = ["shop.example.com", "blog.example.com"];

/** Checks that a gateway without an email address obtains Pebble certificates before and after a restart. */
export async function checkPebbleOrders(stage: Stage): Promise<CheckRecorder["result"]> {
  const { check, result } = createCheckRecorder(stage);
  const httpPort = await freePort();
  const pebble = await startPebble(stage, httpPort, 3_600, "single-pebble");
  const address = await startServer(stage, "pebble-server");
  await applyRoutes(stage, address, { edge: routeFor(SHOP) });
  const settings = { ...pebble.settings, controlPlane: [address], http: `127.0.0.1:${httpPort}` };
  const gateway = await startGateway(stage, "single", settings);
  check("Pebble issues without an email address", await serves(gateway, SHOP, pebble.root), true);
  await gateway.stop();
  await applyRoutes(stage, address, { edge: routeFor(SHOP, BLOG) });
  await gateway.start();
  check("Pebble issues after a restart", await serves(gateway, BLOG, pebble.root), true);
  check("Pebble has issued one certificate per host", (await pebble.issued()).length, 2);
  await gateway.stop();
  return result;
}

/** For each step of an ACME order, kills a gateway after the CA has acted and before the response arrives. */
export async function checkAcmeCrashes(stage: Stage): Promise<CheckRecorder["result"]> {
  const { check, result } = createCheckRecorder(stage);
  const address = await startServer(stage, "crash-server");
  const applyToAll = (route: object): Promise<unknown> =>
    applyRoutes(stage, address, Object.fromEntries(ACME_ORDER_STEPS.map((step) => [step, route])));
  await applyToAll({ rules: [{ response: {} }] });
  const runs: (() => Promise<void>)[] = [];
  for (const step of ACME_ORDER_STEPS) runs.push(await prepareCrash(stage, address, step, check));
  await applyToAll(routeFor(SHOP));
  await Promise.all(runs.map((run) => run()));
  return result;
}

async function prepareCrash(
  stage: Stage,
  address: string,
  step: string,
  check: CheckRecorder["check"],
): Promise<() => Promise<void>> {
  const mock = await BoulderMock.start(stage.directory, `boulder-${step}`);
  stage.onClose(() => mock.stop());
  const gateway = await startGateway(stage, `killed-at-${step}`, {
    route: step,
    acme: mock.directory,
    controlPlane: [address],
  });
  let wasKilled = false;
  mock.fetchAnswer = async (host, token) =>
    (await sendRoutedHttp1(gateway.http, `/.well-known/acme-challenge/${token}`, { host })).body;
  mock.after = async (handled, reply) => {
    if (handled !== step || wasKilled) return reply;
    await gateway.stop("SIGKILL");
    wasKilled = true;
    return reply;
  };
  return async () => {
    await waitUntil(`an order reaches the step ${step}`, () => wasKilled, {
      timeoutMs: STEP_TIMEOUT_MS,
    });
    await gateway.start();
    check(
      `a gateway that was killed at the step ${step} gets its certificate`,
      await serves(gateway, SHOP, mock.ca.pem),
      true,
    );
    const counts = [
      mock.accounts.size,
      mock.orders.length,
      mock.count("challenge"),
      mock.count("issued"),
    ];
    check(
      `the kill at ${step} leaves one account, order, validation and certificate`,
      counts,
      [1, 1, 1, 1],
    );
    await gateway.stop();
  };
}

async function startServer(stage: Stage, name: string): Promise<string> {
  const plane = await startControlPlane(stage, { settleAfter: "1s", name });
  await waitUntilSettled(plane);
  return plane.address;
}

function routeFor(...hosts: readonly string[]): object {
  return { rules: [{ matches: hosts.map((host) => ({ host })), response: {} }] };
}

function serves(gateway: TestGateway, host: string, ca: string): Promise<boolean> {
  // Pause between attempts, so that failing handshakes do not saturate a CPU core.
  const serial = async (): Promise<string | undefined> =>
    (await gateway.serialFor(host, ca)) ?? setTimeout(500, undefined);
  return waitUntil(host, serial, { timeoutMs: STEP_TIMEOUT_MS }).then(Boolean, () => false);
}
