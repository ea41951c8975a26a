import { expect, test } from "vitest";
import { Protocol } from "../../../src/gen/weir/v1/types.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { startControlPlane, waitUntilSettled } from "../harness/control-plane.ts";
import { startGrpcInstance } from "../harness/grpc-instances.ts";
import { buildGoGrpcPrograms, installPythonPrograms } from "../harness/grpc-programs.ts";
import { installProgramsOrSkip } from "../harness/needs.ts";
import { Registrar } from "../harness/registrar.ts";
import { buildRunOutcome } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";
import { startXdsClients } from "../harness/xds-clients.ts";
import { applyRoutes, labelsOf } from "../routes/versions.ts";

const v = (version: string) => ({ subset: { version } });

test("gRPC xDS clients follow the route rules that they support, and ignore the other rules", async (context) => {
  await installProgramsOrSkip(context, installPythonPrograms);
  await Stage.run(() => undefined, scenario);
});

async function scenario(stage: Stage) {
  const plane = await startControlPlane(stage, { settleAfter: "1s" });
  await waitUntilSettled(plane);
  const registrar = new Registrar(stage, plane, "echo", Protocol.PROTOCOL_GRPC);
  for (const name of ["v1", "v2"])
    await startGrpcInstance(stage, registrar, await installPythonPrograms(), name, {
      metadata: labelsOf(name),
    });
  const hasGo = await buildGoGrpcPrograms().then(Boolean, () => false);
  const callers = await startXdsClients(stage, plane, "echo", [
    "python",
    "node",
    ...(hasGo ? ["go"] : []),
  ]);
  for (const caller of callers) await caller.equal(1);
  const follow = async (rules: object[], expected: object) => {
    await applyRoutes(stage, plane.address, { echo: { backends: [v("v1")], rules } });
    for (const caller of callers) {
      const report = async () => {
        const { answered, failures } = await caller.equal(20);
        return { name: caller.name, ...answered, failed: failures.length };
      };
      await waitUntil(async () =>
        expect(await report()).toEqual({ name: caller.name, failed: 0, ...expected }),
      );
    }
  };
  const toNew = (match: object, more = {}) => ({ matches: [match], backends: [v("v2")], ...more });
  const grpc = { service: "weir.test.Echo" };

  await follow([toNew({ grpc }, { timeout: "2s", retries: { attempts: 2, on: [503] } })], {
    v2: 20,
  });
  await follow(
    [
      toNew({ query: { beta: "1" } }),
      toNew({ headers: { "x-beta": { present: true } } }),
      toNew({ method: "GET" }),
      { matches: [{ path: { prefix: "/old" } }], redirect: { prefix: "/new" } },
    ],
    { v1: 20 },
  );
  await follow([toNew({ headers: { "x-beta": { present: false } } })], { v2: 20 });
  await follow([{ backends: [v("v3")] }], { failed: 20 });
  await follow([{ backends: [v("v3"), { ...v("v1"), fallback: true }] }], { v1: 20 });
  await follow([{ fault: { abort: { status: 404 } } }], { failed: 20 });
  return buildRunOutcome("grpc-routes", {}, []);
}
