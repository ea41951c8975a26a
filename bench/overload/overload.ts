/** A crowd of TLS visitors, and three times the capacity of each kind of port; see README.md. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CleanupStack } from "../../src/shared/process/cleanup-stack.ts";
import { TestCa } from "../../test/support/identity/certificates.ts";
import { round } from "../median.ts";
import { startBackends } from "../proxy/backends.ts";
import { startHttp2Backends } from "../proxy/h2-backends.ts";
import type { BenchResult } from "../result.ts";
import { baselines, measureCrowds } from "./crowd.ts";
import { measureGoodput } from "./goodput.ts";
import { startPlainMesh, startSecureMesh } from "./mesh.ts";
import { Programs, type Subject } from "./subject.ts";
import { type Meshes, WORKLOADS } from "./workloads.ts";

interface OverloadOptions {
  /** `crowd`, or a part of a workload's name. */
  readonly only: string;
  readonly long: boolean;
  readonly say: (line: string) => void;
}

/** Gives a measurement its own processes, so that its result does not depend on the measurements before it. */
type WithMeshes = <Result>(measure: (meshes: Meshes) => Promise<Result>) => Promise<Result>;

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
    const http2 = await cleanup.open(
      () => startHttp2Backends(undefined, ["--trailer=grpc-status: 0"]),
      (backends) => backends.stop(),
    );
    const backends = { http1: addresses, grpc: http2.addresses };
    const damage: Record<string, number> = {};
    const withMeshes: WithMeshes = async (measure) => {
      const own = new CleanupStack();
      const subjects: Subject[] = [];
      const programs = (): Programs =>
        new Programs(mkdtempSync(join(folder, "mesh-")), own, subjects);
      try {
        const result = await measure({
          plain: () => startPlainMesh(programs(), addresses, certificate),
          secure: (protocol) => startSecureMesh(programs(), backends[protocol].slice(2), protocol),
        });
        for (const [name, count] of Object.entries(await damageOf(subjects))) {
          if (count > 0) say(`${name}: ${count}`);
          damage[name] = (damage[name] ?? 0) + count;
        }
        return result;
      } finally {
        await own.close();
      }
    };
    const crowds = ["", "crowd"].includes(only)
      ? await withMeshes(async ({ plain }) => {
          const gateways = [await plain(), await plain(), await plain()].map(
            ({ gateway }) => gateway,
          );
          return measureCrowds(gateways, baselines(folder, addresses.slice(1), certificate), say);
        })
      : undefined;
    const goodput = only === "crowd" ? {} : await goodputFigures(withMeshes, options);
    return { figures: { ...crowds?.figures, ...goodput, ...damage }, peers: crowds?.peers ?? {} };
  } finally {
    await cleanup.close();
  }
}

async function goodputFigures(
  withMeshes: WithMeshes,
  { only, long, say }: OverloadOptions,
): Promise<Record<string, number>> {
  const figures: Record<string, number> = {};
  const saturations: number[] = [];
  const loads: number[] = [];
  let unreported = 0;
  const ratios: number[] = [];
  const probes: Promise<boolean>[] = [];
  for (const { name, targetIn } of WORKLOADS) {
    if (!name.includes(only)) continue;
    const { peak, overloaded, saturation, offered } = await withMeshes(async (meshes) => {
      const [subject, twin] = await Promise.all([targetIn(meshes), targetIn(meshes)]);
      const probing = setInterval(() => probes.push(subject.isReady().catch(() => false)), 2_000);
      const goodput = await measureGoodput(subject, twin, long);
      clearInterval(probing);
      await Promise.all(probes);
      if ((await subject.total("weir(?:_agent)?_overloaded")) === 0) unreported++;
      return goodput;
    });
    say(
      `${name}: peak ${Math.round(peak)}/s at ${round(saturation)} of the CPU limit, goodput ${Math.round(overloaded)}/s with ${round(offered)} times the load`,
    );
    loads.push(round(offered));
    saturations.push(round(saturation));
    ratios.push(round(overloaded / peak));
    figures[`peak_per_second_${name}`] = Math.round(peak);
    figures[`goodput_ratio_${name}`] = round(overloaded / peak);
  }
  const failed = (await Promise.all(probes)).filter((isReady) => !isReady);
  return {
    ...figures,
    goodput_ratio_min: Math.min(...ratios),
    peak_saturation_min: Math.min(...saturations),
    offered_ratio_min: Math.min(...loads),
    unreported_overloads: unreported,
    failed_probes: failed.length,
  };
}

/** All instances and replicas are healthy throughout, so each of these events is a false verdict. */
async function damageOf(subjects: readonly Subject[]): Promise<Record<string, number>> {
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
