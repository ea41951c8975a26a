import { AsyncLocalStorage } from "node:async_hooks";
import { type ChildProcess, type SpawnOptions, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { waitUntil } from "./wait-until.ts";

/** All descendants of a fixture's processes inherit this variable, so the fixture finds them after their parent has ended. */
const MARK = "TEST_FIXTURE_ID";

/** The clean-up timeout. Shorter than vitest's timeout, which would leave the fixture's processes running. */
const CLEAN_UP_MS = 120_000;

/** Node emits no `exit` event for these signals. Vitest ends a worker with SIGTERM. */
const SIGNALS = ["SIGTERM", "SIGINT", "SIGHUP"] as const;

const CURRENT = new AsyncLocalStorage<Fixture>();

export interface OwnedSpawnOptions extends SpawnOptions {
  /** How long the process may take to exit after SIGTERM when the fixture closes. Default: it gets SIGKILL at once. */
  readonly graceMs?: number;
}

interface OwnedProcess {
  readonly graceMs: number;
  readonly ended: Promise<unknown>;
}

/**
 * Owns what a test or an end-to-end run starts. When it closes, it runs the registered clean-ups, then ends its processes with
 * their descendants, and then removes its folders. `around-tests.ts` gives every test a fixture, and adds the check for leaks.
 */
export class Fixture {
  readonly #id = randomUUID();
  readonly #cleanUps: (() => unknown)[] = [];
  readonly #processes = new Map<ChildProcess, OwnedProcess>();
  readonly #folders: string[] = [];
  #hasSpawned = false;
  #isClosed = false;

  /** The fixture of the running test or run. A script without one gets a fixture that ends its processes when it exits. */
  static get current(): Fixture {
    return CURRENT.getStore() ?? OF_THIS_PROCESS;
  }

  /** Runs `body` with this fixture as the current one. The caller must close the fixture afterwards. */
  enter<T>(body: () => T): T {
    return CURRENT.run(this, body);
  }

  /** Registers a clean-up. Clean-ups run in reverse order. */
  defer(cleanUp: () => unknown): void {
    this.#cleanUps.push(cleanUp);
  }

  newFolder(): string {
    const folder = mkdtempSync(join(tmpdir(), "weir-test-"));
    this.#folders.push(folder);
    return folder;
  }

  spawn(command: string, args: readonly string[], options: OwnedSpawnOptions): ChildProcess {
    // A test that has timed out keeps running, and may still try to start processes.
    if (this.#isClosed) throw new Error(`cannot start ${command}, because its test has ended`);
    if (!this.#hasSpawned) {
      process.on("exit", this.#killAll);
      for (const signal of SIGNALS) process.on(signal, this.#onSignal);
    }
    this.#hasSpawned = true;
    const { graceMs = 0, env = process.env, ...others } = options;
    const child = spawn(command, args, { ...others, env: { ...env, [MARK]: this.#id } });
    const ended = new Promise((resolve) => child.once("exit", resolve).once("error", resolve));
    this.#processes.set(child, { graceMs, ended });
    void ended.then(() => this.#processes.delete(child));
    return child;
  }

  /** @throws the first error of a clean-up, after everything else has been stopped */
  async close(cleanUpMs = CLEAN_UP_MS): Promise<void> {
    const failures: unknown[] = [];
    for (let cleanUp = this.#cleanUps.pop(); cleanUp; cleanUp = this.#cleanUps.pop()) {
      try {
        await withDeadline("a clean-up ends", cleanUp, cleanUpMs);
      } catch (error) {
        failures.push(error);
      }
    }
    this.#isClosed = true;
    await Promise.all([...this.#processes].map(([child, owned]) => end(child, owned)));
    this.#release();
    if (failures.length > 0) throw failures[0];
  }

  readonly #killAll = (): void => {
    for (const child of this.#processes.keys()) child.kill("SIGKILL");
    for (const pid of processesWith(`${MARK}=${this.#id}\0`)) {
      try {
        process.kill(pid, "SIGKILL");
      } catch {
        // The process has already exited.
      }
    }
  };

  readonly #onSignal = (signal: NodeJS.Signals): void => {
    this.#release();
    if (process.listenerCount(signal) === 0) process.kill(process.pid, signal);
  };

  #release(): void {
    if (this.#hasSpawned) this.#killAll();
    process.off("exit", this.#killAll);
    for (const signal of SIGNALS) process.off(signal, this.#onSignal);
    // Retry, because a killed descendant process may still be completing a write.
    for (const folder of this.#folders)
      rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  }
}

const OF_THIS_PROCESS = new Fixture();

async function withDeadline(what: string, task: () => unknown, timeoutMs: number): Promise<void> {
  const outcome = (async () => task())();
  await waitUntil(what, () => Promise.allSettled([outcome]), { timeoutMs });
  await outcome;
}

async function end(child: ChildProcess, { graceMs, ended }: OwnedProcess): Promise<void> {
  child.kill(graceMs > 0 ? "SIGTERM" : "SIGKILL");
  const patience = setTimeout(() => child.kill("SIGKILL"), graceMs);
  await ended;
  clearTimeout(patience);
}

/** Only Linux shows the environment of other processes. Elsewhere, a fixture ends only its direct children. */
function processesWith(variable: string): number[] {
  if (process.platform !== "linux") return [];
  const hasVariable = (pid: string): boolean => {
    try {
      return readFileSync(`/proc/${pid}/environ`, "latin1").includes(variable);
    } catch {
      return false;
    }
  };
  return readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name) && hasVariable(name))
    .map(Number);
}
