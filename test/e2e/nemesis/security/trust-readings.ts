import { join } from "node:path";
import { readIdentity } from "../../../../src/identity/member/identity-folder.ts";
import type { Caller } from "../callers.ts";
import type { ActiveRootRecord, SavedTrustRecord } from "../history.ts";
import type { NemesisMesh } from "../mesh.ts";

const PAUSE_MS = 2_000;

/** The CA generation in the operator's identity, which `weir init` created. */
export function generationOfOperator({ stage }: NemesisMesh): number {
  return readIdentity(join(stage.directory, ".weir/identity"))?.generation ?? 0;
}

/** Reads the trust bundle that each caller has saved and would use after a restart. */
export function readSavedTrust(
  { stage, recorder }: NemesisMesh,
  callers: readonly Caller[],
): SavedTrustRecord[] {
  return callers.map(({ name }) => {
    const startMs = recorder.nowMs();
    const saved = readIdentity(join(stage.directory, name, "identity"));
    if (saved === undefined) throw new Error(`${name} has lost its identity`);
    const { pin, generation, revoked } = saved.trust;
    const isRenewed = saved.generation >= generation;
    return { viewer: name, pin, generation, revoked, isRenewed, startMs, endMs: recorder.nowMs() };
  });
}

/** Periodically records the callers' saved trust bundles in the history, until the run ends. */
export function observeTrust(mesh: NemesisMesh, callers: readonly Caller[]): void {
  mesh.recorder.repeat(PAUSE_MS, () => {
    mesh.recorder.history.trusts.push(...readSavedTrust(mesh, callers));
    return undefined;
  });
}

/** Asks each replica for its active root. */
export function readActiveRoots(mesh: NemesisMesh): Promise<ActiveRootRecord[]> {
  const readings = mesh.replicas.map((replica) =>
    mesh.recorder.timed(async () => {
      const status = ["ca", "status", "-o", "json"];
      const { exit, stdout } = await mesh.command(status, [replica.address("grpc")]);
      const roots: { pin: string; state: string }[] = exit === 0 ? JSON.parse(stdout).roots : [];
      const pin = roots.find(({ state }) => state === "active")?.pin ?? "unknown";
      return { viewer: replica.name, pin };
    }),
  );
  return Promise.all(readings);
}
