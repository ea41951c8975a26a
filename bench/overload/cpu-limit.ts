import { existsSync, mkdirSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const PERIOD_US = 20_000;

/** Limits a process to a share of one core while `work` runs, so that the load generator is not the bottleneck. Needs root. */
export async function withCpuLimit<Result>(
  pid: number,
  share: number,
  work: () => Promise<Result>,
): Promise<Result> {
  const isUnified = existsSync("/sys/fs/cgroup/cgroup.controllers");
  const root = isUnified ? "/sys/fs/cgroup" : "/sys/fs/cgroup/cpu";
  const group = join(root, `weir-bench-${pid}`);
  const quotaUs = Math.round(share * PERIOD_US);
  const limits = isUnified
    ? { "cpu.max": `${quotaUs} ${PERIOD_US}` }
    : { "cpu.cfs_period_us": PERIOD_US, "cpu.cfs_quota_us": quotaUs };
  try {
    mkdirSync(group);
  } catch (cause) {
    throw new Error("limiting the CPU needs root and a writable cgroup file system", { cause });
  }
  try {
    for (const [file, value] of Object.entries({ ...limits, "cgroup.procs": pid }))
      writeFileSync(join(group, file), String(value));
    return await work();
  } finally {
    writeFileSync(join(root, "cgroup.procs"), String(pid));
    rmdirSync(group);
  }
}
