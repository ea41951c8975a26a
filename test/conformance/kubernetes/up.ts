/**
 * `node test/conformance/kubernetes/up.ts FOLDER [IMAGE=PROGRAM...]`: runs a cluster for manual use, until FOLDER/enter
 * is removed.
 */
import { existsSync, mkdirSync, readlinkSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { buildRunOutcome, type RunOutcome } from "../../e2e/harness/scale.ts";
import { Stage } from "../../e2e/harness/stage.ts";
import { KubernetesCluster } from "./cluster.ts";
import { programImage, scriptImage } from "./images.ts";
import { runInNamespaces } from "./inside.ts";

interface Options {
  readonly enter: string;
  readonly images: readonly string[];
}

/** Runs in the cluster's namespaces. */
export function serve(
  { enter, images }: Options,
  say: (line: string) => void,
): Promise<RunOutcome> {
  const pairs = images.map((pair) => {
    const [name = "", path = ""] = pair.split("=");
    const isScript = /\.m?[jt]s$/.test(path);
    return [name, isScript ? scriptImage(pathToFileURL(path)) : programImage(resolve(path))];
  });
  return Stage.run(say, async (stage) => {
    const cluster = await KubernetesCluster.start(stage, { images: Object.fromEntries(pairs) });
    const env = Object.entries(cluster.env).map(([name, value]) => `${name}='${value}'`);
    // Process ids differ outside the PID namespace, so the script finds a process by its network namespace.
    const inode = readlinkSync("/proc/self/ns/net").replace(/\D/g, "");
    const script = [
      "#!/bin/sh",
      `pid=$(lsns --type net --noheadings --output ns,pid | awk '$1 == ${inode} { print $2 }')`,
      `exec nsenter --target "$pid" --net --mount --pid=/proc/$pid/ns/pid_for_children --wdns="$PWD" env -i ${env.join(" ")} "$@"`,
    ];
    writeFileSync(enter, `${script.join("\n")}\n`, { mode: 0o755 });
    say(`try: ${enter} kubectl get nodes\nlogs: ${stage.directory}\nto stop: rm ${enter}`);
    while (existsSync(enter)) await delay(500);
    return buildRunOutcome("kubernetes", {}, []);
  });
}

if (process.argv[1] === import.meta.filename) {
  const [folder = ".", ...images] = process.argv.slice(2);
  const enter = join(resolve(folder), "enter");
  mkdirSync(folder, { recursive: true });
  process.on("exit", () => rmSync(enter, { force: true })).on("SIGINT", () => process.exit(130));
  await runInNamespaces(import.meta.url, "serve", { enter, images }, (line) => {
    process.stderr.write(`${line}\n`);
  });
}
