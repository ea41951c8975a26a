import { type ChildProcess, spawn } from "node:child_process";
import { readdirSync, readFileSync, rmSync } from "node:fs";
import { statfs } from "node:fs/promises";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import { RepeatedLogFilter } from "../../../../shared/core/repeated-messages.ts";
import { replaceFile } from "../../../../shared/files/atomic-file.ts";
import { makeFolder } from "../../../../shared/files/make-folder.ts";
import type { Log } from "../../../../shared/log/log.ts";
import { withNatsTimeout } from "../../../../shared/nats/within-time.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import { repeatEvery } from "../../../../shared/timing/repeat.ts";
import { portsFolderOf } from "../core/nats-config.ts";
import { isDiskFull } from "../core/server-health.ts";

/** The startup timeout of nats-server, which reads its whole store before it is ready. */
const START_LIMIT_MS = 60_000;

/** The grace period before SIGKILL. Acknowledged writes are on disk, so the kill loses nothing. */
const STOP_LIMIT_MS = 5_000;

/**
 * A shell wrapper that kills the program if descriptor 3 closes without a line. A killed replica must not leave behind
 * a server that holds its ports and receives no revocations.
 */
const TIED = '(read -r _ <&3 || kill -KILL $$) >/dev/null 2>&1 & exec "$@" 3<&-';

/** Matches `[PID] [LEVEL] TEXT`, the log format of nats-server with `logtime: false`. */
const LOG_LINE = /^\[\d+\] \[([A-Z]{3})\] (.*)$/;

/** Matches the harmless errors caused by clients, such as port probes, that close before the TLS handshake. */
const PROBED = /TLS (route )?handshake error: (EOF|.*connection reset by peer|.*broken pipe)$/;

const PORTS_POLL_MS = 25;

export interface NatsConfig {
  /** The settings that need a restart to change. */
  readonly fixed: string;
  /** The settings that a reload can change. */
  readonly live: string;
}

export interface NatsProcessOptions {
  readonly program: string;
  /** The server's working directory, which holds its config file. */
  readonly folder: string;
  /** The name of the config file, without `.conf`. */
  readonly name: string;
  readonly clock: Clock;
  readonly log: Log;
}

interface Running {
  readonly child: ChildProcess;
  readonly ended: Promise<void>;
  config: NatsConfig;
  /** The address for clients, set once the server is ready. */
  address?: string;
}

/** One nats-server as a child of this process. Calls must not overlap. */
export class NatsProcess {
  readonly #options: NatsProcessOptions;
  readonly #said = new RepeatedLogFilter();
  #running: Running | undefined;
  #isClosed = false;

  constructor(options: NatsProcessOptions) {
    this.#options = options;
  }

  /** Returns the client address, or `undefined` unless the server is ready and uses these fixed settings. */
  addressWith({ fixed }: NatsConfig): string | undefined {
    return this.#running?.config.fixed === fixed ? this.#running.address : undefined;
  }

  /** Starts, reloads or restarts the server as needed. @throws Error with the server's own error message */
  async run(config: NatsConfig): Promise<void> {
    if (this.#running?.config.fixed !== config.fixed) await this.stop();
    const running = this.#running;
    if (running?.config.live === config.live) return;
    await this.#writeConfig(config);
    if (running === undefined) return this.#start(config);
    running.config = config;
    running.child.kill("SIGHUP");
  }

  /**
   * Restarts a running server, unless its disk is full or unwritable. Such a server still relays messages, but could
   * not start again.
   */
  async restart(): Promise<void> {
    const { config } = this.#running ?? {};
    if (config === undefined) return;
    if (isDiskFull(await freeBytesIn(this.#options.folder)))
      throw new Error("the disk of the state directory is full");
    await this.#writeConfig(config);
    await this.stop();
    await this.#start(config);
  }

  /** Stops the server, and prevents a call that is in progress from starting it again. */
  close(): Promise<void> {
    this.#isClosed = true;
    return this.stop();
  }

  #writeConfig({ fixed, live }: NatsConfig): Promise<void> {
    const { folder, name } = this.#options;
    return replaceFile(join(folder, `${name}.conf`), (file) => file.writeFile(fixed + live));
  }

  async stop(): Promise<void> {
    const running = this.#running;
    if (running === undefined) return;
    this.#running = undefined;
    running.child.kill("SIGINT");
    const cancel = this.#options.clock.after(STOP_LIMIT_MS, () => running.child.kill("SIGKILL"));
    await running.ended;
    cancel();
  }

  async #start(config: NatsConfig): Promise<void> {
    const { program, folder, name, clock, log } = this.#options;
    if (this.#isClosed) throw new Error("the replica is stopping");
    const portsFolder = join(folder, portsFolderOf(name));
    rmSync(portsFolder, { recursive: true, force: true });
    makeFolder(portsFolder);
    // Use a separate process group, so that Ctrl-C stops the replica first.
    const child = spawn("/bin/sh", ["-c", TIED, "sh", program, "-c", `${name}.conf`], {
      cwd: folder,
      env: {},
      detached: true,
      stdio: ["ignore", "ignore", "pipe", "pipe"],
    });
    const [ready, ended] = [Promise.withResolvers<string>(), Promise.withResolvers<void>()];
    const running: Running = { child, config, ended: ended.promise };
    this.#running = running;
    const lastError = this.#follow(child);
    const stopPolling = repeatEvery(clock, PORTS_POLL_MS, () => {
      const address = announcedAddress(portsFolder);
      if (address !== undefined) ready.resolve(address);
    });
    const tie = (child.stdio[3] as Writable).on("error", () => undefined);
    const end = (how: string): void => {
      const why = `nats-server ended: ${lastError() || how}`;
      if (this.#running === running && running.address !== undefined) log.warn({}, why);
      if (this.#running === running) this.#running = undefined;
      ready.reject(new Error(why));
      ended.resolve();
    };
    child.on("exit", () => tie.end("\n"));
    child.on("error", ({ message }) => end(message));
    child.on("close", (code, signal) => end(signal ?? `exit code ${code}`));
    try {
      running.address = await withNatsTimeout(
        ready.promise,
        START_LIMIT_MS,
        clock,
        "nats-server's start",
      );
    } catch (error) {
      await this.stop();
      throw error;
    } finally {
      stopPolling();
    }
  }

  /** Forwards the server's log. @returns a function that returns the last fatal error */
  #follow(child: ChildProcess): () => string {
    const { log, clock, name } = this.#options;
    let fatal = "";
    createInterface({ input: child.stderr as Readable }).on("line", (line) => {
      const [, level = "FTL", text = line] = LOG_LINE.exec(line) ?? [];
      if (level === "FTL") fatal = text;
      // A peer that is down causes the same error every second, with different numbers each time.
      const isError = level === "ERR" && !PROBED.test(text);
      const isNews = isError && this.#said.isDue(text.replaceAll(/\d+/g, ""), clock.nowMs());
      log[isNews ? "warn" : "debug"]({ nats: name }, text);
    });
    return () => fatal;
  }
}

/** Reads the client address from the file that NATS writes when all its ports are open. */
function announcedAddress(portsFolder: string): string | undefined {
  try {
    const [file = ""] = readdirSync(portsFolder);
    const { nats } = JSON.parse(readFileSync(join(portsFolder, file), "utf8")) as {
      nats?: string[];
    };
    // The list can be empty for a wildcard address, whose port the caller already knows.
    return nats?.[0]?.replace(/^\w+:\/\//, "") ?? "";
  } catch {
    // The file is missing or incomplete.
    return undefined;
  }
}

export async function freeBytesIn(folder: string): Promise<number> {
  const { bavail, bsize } = await statfs(folder);
  return bavail * bsize;
}
