import { execFileSync } from "node:child_process";
import { chmodSync, chownSync, existsSync, mkdirSync, readdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { repositoryFile } from "../../support/docs/text-fences.ts";
import { runCommand } from "../../support/programs/run-command.ts";
import { type SimulatedMachine, SimulatedNetwork } from "../cluster/network.ts";
import type { SpawnedProgram, Stage } from "../harness/stage.ts";

/** The uid of `nobody`, which exists on every Linux system. */
const USER = 65_534;

/** The only programs on a test machine's PATH, apart from Weir's package. */
const TOOLS = ["sh", "bash", "cat", "mkdir", "readlink", "seq", "sleep", "curl", "python3"];

/** A simulated machine with Weir's .deb and without Node. Commands run as an unprivileged user. */
export class PackagedMachine {
  readonly name: string;
  readonly home: string;
  readonly machine: SimulatedMachine;
  readonly #stage: Stage;
  readonly #network: SimulatedNetwork;
  readonly #prefix: readonly string[];

  constructor(
    stage: Stage,
    network: SimulatedNetwork,
    name: string,
    machine: SimulatedMachine,
    path: string,
  ) {
    this.name = name;
    this.home = join(stage.directory, name);
    this.machine = machine;
    this.#stage = stage;
    this.#network = network;
    mkdirSync(this.home);
    chownSync(this.home, USER, USER);
    this.#prefix = [
      ...[...machine.within, "unshare", "--uts"],
      ...["sh", "-c", 'echo "$0" > /proc/sys/kernel/hostname && exec "$@"', name],
      ...["setpriv", `--reuid=${USER}`, `--regid=${USER}`, "--clear-groups"],
      ...["env", "-i", `--chdir=${this.home}`, `PATH=${path}`, `HOME=${this.home}`],
    ];
    stage.onClose(() => void this.#killAll());
  }

  start(log: string, ...command: string[]): SpawnedProgram {
    return this.#stage.spawnCommand(log, [...this.#prefix, ...command]);
  }

  /** Runs a command. @returns its stdout. Rejects if the command fails. */
  async run(...command: string[]): Promise<string> {
    const [program = "", ...args] = [...this.#prefix, ...command];
    return (await runCommand(program, args)).trim();
  }

  /** Simulates a power loss, without notifying peers. @returns a function that restores the network */
  lose(): () => void {
    const others = this.#network.machines.filter((one) => one !== this.machine);
    const repairs = [
      this.#network.block(others, this.machine),
      ...others.map((other) => this.#network.block([this.machine], other)),
    ];
    this.#killAll();
    return () => {
      for (const repair of repairs) repair();
    };
  }

  #killAll(): void {
    const pids = execFileSync("ip", ["netns", "pids", this.machine.name], { encoding: "utf8" });
    for (const pid of pids.match(/\d+/g) ?? []) {
      try {
        process.kill(Number(pid), "SIGKILL");
      } catch {
        // The process has already exited with its parent.
      }
    }
  }
}

/** Unpacks the .deb of `npm run package`, or the one that WEIR_DEB names. */
function unpackDeb(root: string): void {
  execFileSync("dpkg-deb", ["--extract", process.env["WEIR_DEB"] ?? builtDeb(), root]);
}

/** @param install creates a directory that contains `usr/bin/weir` */
export function packagedMachines<const Name extends string>(
  stage: Stage,
  names: readonly Name[],
  install: (root: string) => void = unpackDeb,
): Record<Name, PackagedMachine> {
  const whyNot = SimulatedNetwork.whyNot();
  if (whyNot !== undefined) throw new Error(whyNot);
  const [root, tools] = [join(stage.directory, "root"), join(stage.directory, "tools")];
  chmodSync(stage.directory, 0o755);
  install(root);
  mkdirSync(tools);
  for (const tool of TOOLS) symlinkSync(`/usr/bin/${tool}`, join(tools, tool));
  const network = SimulatedNetwork.create(stage, names.length);
  const path = `${root}/usr/bin:${tools}`;
  const entries = names.map((name, at) => [
    name,
    new PackagedMachine(stage, network, name, network.machines[at] as SimulatedMachine, path),
  ]);
  return Object.fromEntries(entries);
}

function builtDeb(): string {
  const folder = repositoryFile("dist.packages");
  const files = existsSync(folder) ? readdirSync(folder).toSorted() : [];
  const deb = files.findLast((file) => file.endsWith(`-${process.arch}.deb`));
  if (deb === undefined) throw new Error("this run needs the .deb: npm run package");
  return join(folder, deb);
}
