/** The machines of one trial, and the programs that run on them. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { run, type SimulatedMachine } from "../cluster/network.ts";
import type { Program, Stage } from "../harness/stage.ts";
import { MACHINE_NAMES } from "./graph.ts";

export interface Machine {
  readonly name: string;
  readonly ip: string;
  /** A command prefix that runs a command in the machine's network namespace, with the machine's host name. */
  readonly within: readonly string[];
}

export class Site {
  readonly stage: Stage;
  /** The trial's folder, relative to the stage's directory. */
  readonly folder: string;
  readonly machines: readonly Machine[];
  readonly #programs = new Map<Program, string>();
  readonly #filtered = new Set<Machine>();

  constructor(stage: Stage, folder: string, namespaces: readonly SimulatedMachine[]) {
    this.stage = stage;
    this.folder = folder;
    mkdirSync(join(stage.directory, folder));
    const cache = `NODE_COMPILE_CACHE=${join(stage.directory, "compiled")}`;
    this.machines = namespaces.map(({ ip, within }, index) => {
      const name = MACHINE_NAMES[index] ?? "";
      const named = ["unshare", "--uts", "sh", "-c", 'hostname "$0" && exec "$@"', name];
      return { name, ip, within: [...within, ...named, "env", cache] };
    });
  }

  machine(name: string): Machine {
    const machine = this.machines.find((one) => one.name === name);
    if (machine === undefined) throw new Error(`there is no machine ${name}`);
    return machine;
  }

  /** Makes a program end with its machine. */
  adopt(machine: string, program: Program): Program {
    this.#programs.set(program, machine);
    return program;
  }

  /** Starts a Node script. Its output goes to `NAME.log` in the trial's folder. */
  start(machine: string, name: string, script: string, args: readonly string[]): Program {
    const { within } = this.machine(machine);
    return this.adopt(machine, this.stage.script(join(this.folder, name), script, args, within));
  }

  /** Drops a share of the packets between two machines, in both directions. */
  dropPackets(a: string, b: string, percent: number): void {
    const share = percent < 100 ? `numgen random mod 100 < ${percent}` : "";
    this.#drop(a, `ip saddr ${this.machine(b).ip} ${share}`);
    this.#drop(b, `ip saddr ${this.machine(a).ip} ${share}`);
  }

  /** Ends a machine's programs without a packet that would tell their peers. */
  async powerOff(name: string): Promise<void> {
    this.#drop(name, "");
    for (const other of this.machines) this.#drop(other.name, `ip saddr ${this.machine(name).ip}`);
    await this.#kill((machine) => machine === name);
  }

  /** Leaves the machines empty for the next trial. */
  async close(): Promise<void> {
    await this.#kill(() => true);
    for (const { within } of this.#filtered) run([...within, "nft", "delete table ip faults"]);
  }

  #drop(name: string, match: string): void {
    const machine = this.machine(name);
    const chain = `chain input { type filter hook input priority 0; ${match} drop; }`;
    run([...machine.within, "nft", `table ip faults { ${chain}; }`]);
    this.#filtered.add(machine);
  }

  async #kill(isOn: (machine: string) => boolean): Promise<void> {
    const programs = [...this.#programs].flatMap(([program, machine]) =>
      isOn(machine) ? program : [],
    );
    for (const program of programs) program.signal("SIGKILL");
    await Promise.all(programs.map(({ exited }) => exited));
  }
}
