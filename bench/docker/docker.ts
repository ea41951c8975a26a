/** One Docker agent with 200 containers; see README.md. */
import { execFileSync } from "node:child_process";
import { pathOf } from "../processes.ts";
import type { BenchResult } from "../result.ts";

export function docker({ say }: { readonly say: (line: string) => void }): BenchResult {
  say("measuring in a new network namespace, for about two minutes");
  const setUp =
    'PATH=$PATH:/usr/sbin; ip link set lo up; ip link add weir0 up type bridge; exec "$@"';
  const args = [
    "--map-root-user",
    "--net",
    "sh",
    "-ec",
    setUp,
    "sh",
    process.execPath,
    pathOf("docker/measure.ts"),
  ];
  const output = execFileSync("unshare", args, {
    encoding: "utf8",
    stdio: ["ignore", "pipe", "inherit"],
  });
  return { figures: JSON.parse(output), peers: {} };
}
