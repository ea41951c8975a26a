import { readdirSync, readFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import type { ProgramSignal } from "../harness/stage.ts";
import type { SupervisedTestProgram } from "./supervised.ts";

/** Injects faults into the NATS server that a replica manages. The replica restarts the server by itself. */
export class SupervisedNats {
  readonly #replica: { readonly process: SupervisedTestProgram; readonly stateDir: string };

  constructor(replica: { readonly process: SupervisedTestProgram; readonly stateDir: string }) {
    this.#replica = replica;
  }

  signal(signal: ProgramSignal): void {
    const { pid } = this.#replica.process;
    try {
      const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").match(/\d+/g);
      for (const child of children?.filter(isServer) ?? []) process.kill(Number(child), signal);
    } catch {
      // Another fault has stopped the replica and its NATS server.
    }
  }

  async kill(): Promise<void> {
    this.signal("SIGKILL");
  }

  async start(): Promise<void> {}

  /** Deletes the NATS store. The replica is suspended meanwhile, or it would restart NATS on a partial store. */
  async wipe(): Promise<void> {
    const { process: replica, stateDir } = this.#replica;
    replica.signal("SIGSTOP");
    try {
      this.signal("SIGKILL");
      const folder = join(stateDir, "nats");
      for (const natsMember of readdirSync(folder).filter((name) => name !== "lock"))
        await rm(join(folder, natsMember, "cluster"), {
          recursive: true,
          force: true,
          maxRetries: 5,
        });
    } catch {
      // Another fault has wiped the whole disk.
    } finally {
      replica.signal("SIGCONT");
    }
  }
}

/** Whether the process is the NATS server, and not another child such as `nats-server --version`. */
function isServer(pid: string): boolean {
  return readFileSync(`/proc/${pid}/cmdline`, "utf8").endsWith(".conf\0");
}
