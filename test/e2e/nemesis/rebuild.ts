import { setTimeout as delay } from "node:timers/promises";
import type { NemesisMesh } from "./mesh.ts";
import type { ZoneReplica } from "./zones.ts";

/**
 * How long to wait for a revoked replica to exit. Long enough for the two returning NATS servers to elect a leader, if
 * their replicas keep running.
 */
const EXIT_TIMEOUT_MS = 30_000;

/**
 * Two machines are lost, and the operator rebuilds the cluster from the third as docs/tasks/recovery.md describes.
 * The lost machines then return with their old state, and finally join again with empty disks.
 */
export async function rebuildCluster(mesh: NemesisMesh, survivor: ZoneReplica): Promise<void> {
  const { recorder, stage } = mesh;
  const lost = mesh.replicas.filter((replica) => replica !== survivor);
  const startMs = recorder.nowMs();
  await Promise.all(lost.map(({ process }) => process.end("SIGKILL")));
  await survivor.process.end("SIGTERM");
  await stage.commandOutput([
    ...["init", "--cluster", "--alone", "--state-dir", survivor.stateDir],
    ...["--advertise", survivor.address("grpc")],
  ]);
  await survivor.process.start();
  await mesh.renewReplicaToken([survivor.address("grpc")]);
  await Promise.all(
    lost.map((replica) =>
      recorder.recovery(`${replica.name} returns after a rebuild`, () =>
        expectRefusal(mesh, replica),
      ),
    ),
  );
  const joins = lost.map(async (replica) => {
    await replica.wipe();
    await replica.join(mesh.tokens.replica);
    const name = `loss of ${replica.name}`;
    recorder.history.faults.push({ name, wipes: replica.name, startMs, endMs: recorder.nowMs() });
  });
  await Promise.all(joins);
  // Create a new token, because the current token contains only the survivor's address.
  await mesh.renewReplicaToken();
}

/** @throws Error unless the revoked replica exits with an error before it accepts a change */
async function expectRefusal(mesh: NemesisMesh, replica: ZoneReplica): Promise<void> {
  const name = `written-at-${replica.name}`;
  const file = await mesh.file(name, { kind: "Policy", name, spec: { balancing: "random" } });
  const deadlineMs = mesh.recorder.nowMs() + EXIT_TIMEOUT_MS;
  const program = replica.launch();
  try {
    while (mesh.recorder.nowMs() < deadlineMs) {
      const applied = await mesh.command(["apply", "-f", file], [replica.address("grpc")]);
      if (applied.exit === 0) throw new Error("it accepted a change");
      const exit = await Promise.race([program.exited, delay(500)]);
      if (exit === 0) throw new Error("it exited without an error");
      if (exit !== undefined) return;
    }
    throw new Error("it keeps running");
  } finally {
    program.signal("SIGKILL");
    await program.exited;
  }
}
