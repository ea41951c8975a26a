import { Protocol } from "../../../src/gen/weir/v1/types.ts";
import { startControlPlane, waitUntilSettled } from "../harness/control-plane.ts";
import type { DrainStats } from "../harness/drain-and-kill.ts";
import {
  type GrpcInstance,
  replaceInstance,
  startGrpcInstance,
} from "../harness/grpc-instances.ts";
import { installPythonPrograms } from "../harness/grpc-programs.ts";
import { Registrar } from "../harness/registrar.ts";
import { buildRunOutcome, type RunOutcome, type RunScale } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";
import { startXdsClients } from "../harness/xds-clients.ts";

const SERVICE = "echo";

/**
 * xDS clients make unary and streaming calls to a service while its instances are drained and replaced one by one. The
 * client libraries do not retry, and no call may fail.
 */
export function runXdsDeployScenario(
  scale: RunScale,
  say: (line: string) => void,
): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const python = await installPythonPrograms();
    const plane = await startControlPlane(stage, { settleAfter: scale.settleAfter });
    const registrar = new Registrar(stage, plane, SERVICE, Protocol.PROTOCOL_GRPC);
    const olds: GrpcInstance[] = [];
    for (let number = 1; number <= scale.xds.instances; number++)
      olds.push(await startGrpcInstance(stage, registrar, python, `old-${number}`));
    await waitUntilSettled(plane);
    const callers = await startXdsClients(stage, plane, SERVICE, scale.xds.clients);
    for (const caller of callers) await caller.start();
    const drains: DrainStats[] = [];
    const deployment = { stage, plane, service: SERVICE, registrar, callers };
    for (const old of olds) drains.push(await replaceInstance(deployment, python, old));
    const reports = await Promise.all(callers.map((caller) => caller.finish()));
    const failures = reports.flatMap((report, i) =>
      report.failures.map((failure) => `${callers[i]?.name}: ${failure}`),
    );
    const counts = reports.flatMap(({ calls }) => Object.values(calls));
    const figures = {
      requests: counts.reduce((total, count) => total + count, 0),
      failed: failures.length,
      clients: callers.length,
      replaced: drains.length,
      drain_ms_max: Math.round(Math.max(...drains.map(({ commandMs }) => commandMs))),
    };
    return buildRunOutcome("xds-deploy", figures, failures.slice(0, 10));
  });
}
