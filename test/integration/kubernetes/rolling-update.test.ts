import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { freePort } from "../../support/harness/free-port.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { anAgent } from "../../support/mesh/agent.ts";
import { aMesh } from "../../support/mesh/mesh.ts";
import { aRoutedMesh, countResults } from "../../support/mesh/routed-mesh.ts";
import { aTerminal } from "../../support/programs/commands.ts";

const [OLD, BAD, GOOD] = ["5d4f9c7b66", "7c9d8f644", "69b7d5c8f4"];

/** Starts a control plane with automatic rollouts, and a ready pod of the old version. */
async function aDeployment() {
  const mesh = await aRoutedMesh();
  const terminal = aTerminal();
  terminal.address = mesh.address;
  const startPod = async (hash: string, suffix = "x7k2p") => {
    const [id, port] = [`orders-${hash}-${suffix}`, await freePort()];
    const metadata = { "pod-template-hash": hash, "kubernetes.pod": id };
    const agent = await anAgent(
      mesh.address,
      JSON.stringify({
        drainDeadline: "0s",
        sidecar: { host: "127.0.0.1", port, leaveFile: join(scratchFolder(), "leave") },
        instances: [
          { service: "orders", id, port: await freePort(), metadata, probe: { none: true } },
        ],
      }),
    );
    const isReady = async () => (await fetch(`http://127.0.0.1:${port}/serving`)).ok;
    const becomesReady = () => waitUntil(`${id} is ready`, isReady);
    return { isReady, becomesReady, stop: agent.stop };
  };
  const reaches = (hash: string, wanted: object) =>
    waitUntil(async () => {
      const { out } = await terminal.run("rollout status orders -o json");
      expect(JSON.parse(out).rollout).toMatchObject({ to: `pod-template-hash=${hash}`, ...wanted });
    });
  const old = await startPod(OLD);
  await old.becomesReady();
  const rollout = { label: "pod-template-hash", steps: [50, 100], stepTime: "1s" };
  await mesh.route({ rollout }, "orders", "Policy");
  await reaches(OLD, { state: "adopted" });
  const library = await aMesh(mesh.address, { subscribe: ["orders"] });
  // Generates traffic with `pick` only, so that a busy machine cannot make one version look slower.
  const pick = async () => {
    const picked = await library.pick("orders");
    picked.end(picked.id.includes(BAD) ? "failure" : "success");
    return picked.id;
  };
  const sendRequests = () => {
    const timer = setInterval(() => void countResults(50, pick).catch(() => undefined), 50);
    onTestFinished(() => clearInterval(timer));
  };
  return { mesh, old, startPod, reaches, sendRequests };
}

test("new pods get their share while they are unready, and only a version that passes becomes ready", async () => {
  const { old, startPod, reaches, sendRequests } = await aDeployment();
  const bad = await startPod(BAD);
  await reaches(BAD, { step: 0, isOver: false, servedPercent: 50 });
  expect(await bad.isReady()).toBe(false);
  sendRequests();
  await reaches(BAD, { state: "rolled-back", waitsFor: [] });
  expect([await bad.isReady(), await old.isReady()]).toEqual([false, true]);
  await (await startPod(OLD, "b4n9z")).becomesReady();

  const good = await startPod(GOOD);
  await good.becomesReady();
  await reaches(GOOD, { step: 1, percent: 33, isOver: false });
  expect(await bad.isReady()).toBe(false);
});

test("the last step ends when the old pods are gone, and further pods are ready at once", async () => {
  const { old, startPod, reaches, sendRequests } = await aDeployment();
  sendRequests();
  await (await startPod(GOOD)).becomesReady();
  await (await startPod(GOOD, "b4n9z")).becomesReady();
  await reaches(GOOD, { step: 1, percent: 66, isOver: false });
  await old.stop();
  await reaches(GOOD, { state: "promoted" });
  await (await startPod(GOOD, "c5m8w")).becomesReady();
});

test("without a control plane, the old pod stays ready and the new one stays unready", async () => {
  const { mesh, old, startPod, reaches } = await aDeployment();
  const fresh = await startPod(GOOD);
  await reaches(GOOD, { step: 0, isOver: false });
  expect(await fresh.isReady()).toBe(false);
  await mesh.stop();
  expect([await fresh.isReady(), await old.isReady()]).toEqual([false, true]);
});
