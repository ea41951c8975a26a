/** A crowd of TLS visitors, and three times the capacity of each kind of port; see README.md. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CleanupStack } from "../../src/lifecycle/cleanup-stack.ts";
import { TestCa } from "../../test/support/certificates.ts";
import { round } from "../median.ts";
import { startBackends } from "../proxy/backends.ts";
import type { BenchResult } from "../result.ts";
import { baselines, measureCrowds } from "./crowd.ts";
import { measureGoodput } from "./goodput.ts";
import { type OverloadMesh, startMesh } from "./mesh.ts";
import { WORKLOADS } from "./workloads.ts";

interface OverloadOptions {
  /** `crowd`, or a part of a workload's name. */
  readonly only: string;
  readonly long: boolean;
  readonly say: (line: string) => void;
}

/** Runs the benchmark. */
export async function overload(options: OverloadOptions): Promise<BenchResult> {
  const { only, say } = options;
  if (only !== "crowd" && !WORKLOADS.some(({ name }) => name.includes(only)))
    throw new Error(
      `--only needs crowd, or a part of one of: ${WORKLOADS.map(({ name }) => name).join(", ")}`,
    );
  const cleanup = new CleanupStack();
  const folder = mkdtempSync(join(tmpdir(), "weir-bench-overload-"));
  cleanup.defer(() => rmSync(folder, { recursive: true, force: true }));
  try {
    const { addresses } = await cleanup.open(startBackends, (backends) => backends.stop());
    const certificate = new TestCa(folder).issue({});
    const start = () =>
      startMesh(mkdtempSync(join(folder, "mesh-")), addresses, certificate, cleanup);
    const meshes = [await start(), await start(), await start()] as const;
    const gateways = meshes.map(({ gateway }) => gateway);
    const crowds = ["", "crowd"].includes(only)
      ? await measureCrowds(gateways, baselines(folder, addresses.slice(1), certificate), say)
      : undefined;
    const goodput = only === "crowd" ? {} : await goodputFigures(meshes[0], meshes[1], options);
    return {
      figures: { ...crowds?.figures, ...goodput, ...(await damage(meshes)) },
      peers: crowds?.peers ?? {},
    };
  } finally {
    await cleanup.close();
  }
}

async function goodputFigures(
  mesh: OverloadMesh,
  twinMesh: OverloadMesh,
  { only, long, say }: OverloadOptions,
): Promise<Record<string, number>> {
  const figures: Record<string, number> = {};
  const ratios: number[] = [];
  const probes: Promise<boolean>[] = [];
  for (const { name, targetIn } of WORKLOADS) {
    if (!name.includes(only)) continue;
    const subject = targetIn(mesh);
    const twin = targetIn(twinMesh);
    const probing = setInterval(() => probes.push(subject.isReady().catch(() => false)), 2_000);
    const { peak, overloaded } = await measureGoodput(subject, twin, long);
    clearInterval(probing);
    say(`${name}: peak ${Math.round(peak)}/s, goodput ${Math.round(overloaded)}/s`);
    ratios.push(round(overloaded / peak));
    figures[`peak_per_second_${name}`] = Math.round(peak);
    figures[`goodput_ratio_${name}`] = round(overloaded / peak);
  }
  const failed = (await Promise.all(probes)).filter((isReady) => !isReady);
  return { ...figures, goodput_ratio_min: Math.min(...ratios), failed_probes: failed.length };
}

/** All instances and replicas are healthy throughout, so each of these events is a false verdict. */
async function damage(meshes: readonly OverloadMesh[]): Promise<Record<string, number>> {
  const subjects = meshes.flatMap(({ server, agent, gateway }) => [server, agent, gateway]);
  const logs = subjects.map((subject) => subject.output()).join("");
  const total = async (metric: string): Promise<number> => {
    const totals = await Promise.all(subjects.map((subject) => subject.total(metric)));
    return totals.reduce((sum, each) => sum + each);
  };
  return {
    false_ejections: await total("weir_agent_ejections_total"),
    false_unhealthy: logs.split("the instance is unhealthy").length - 1,
    lost_leases: await total("weir_leases_expired_total"),
    lost_streams: logs.split("lost the control plane").length - 1,
  };
}
