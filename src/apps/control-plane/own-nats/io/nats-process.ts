import { type ChildProcess, spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import { RepeatedMessages } from "../../../../core/model/repeated-messages.ts";
import { replaceFile } from "../../../../io/file/atomic-file.ts";
import { withinTime } from "../../../../io/nats/within-time.ts";
import type { Clock } from "../../../../ports/clock.ts";
import type { Log } from "../../../../ports/log.ts";

/** It reads its whole store first. */
const START_LIMIT_MS = 60_000;

/** Confirmed writes are on disk, so a kill after this time loses nothing. */
const STOP_LIMIT_MS = 5_000;

/**
 * Runs the program, and kills it when descriptor 3 closes without a line: a replica that is killed must not leave a server
 * behind that holds its ports and hears of no revocation.
 */
const TIED = '(read -r _ <&3 || kill -KILL $$) >/dev/null 2>&1 & exec "$@" 3<&-';

/** `[PID] [LEVEL] TEXT`, as the server writes it with `logtime: false`. */
const LOG_LINE = /^\[\d+\] \[([A-Z]{3})\] (.*)$/;

/** Clients read a server's greeting on a connection of its own, before they connect. */
const PROBED = "TLS handshake error: EOF";

/** After a full disk, the server runs on without JetStream, and only a restart brings that back. */
const DISABLED = /^JetStream .*will be DISABLED/;
const RESTART_DISABLED_MS = 10_000;

/** The settings of a server, as text. */
export interface NatsConfig {
  /** A change needs a restart. */
  readonly fixed: string;
  /** A change needs a reload. */
  readonly live: string;
}

export interface NatsProcessOptions {
  readonly program: string;
  /** Its working directory, which holds its settings. */
  readonly folder: string;
  /** Of that file, without `.conf`. */
  readonly name: string;
  readonly clock: Clock;
  readonly log: Log;
}

interface Running {
  readonly child: ChildProcess;
  readonly ended: Promise<void>;
  config: NatsConfig;
  /** For clients; known once it is ready. */
  address?: string;
}

/** One nats-server as a child of this process. Calls must not overlap. */
export class NatsProcess {
  readonly #options: NatsProcessOptions;
  readonly #said = new RepeatedMessages();
  #running: Running | undefined;

  constructor(options: NatsProcessOptions) {
    this.#options = options;
  }

  /** Where it accepts clients; `undefined` unless it is ready with these fixed settings. */
  addressWith({ fixed }: NatsConfig): string | undefined {
    return this.#running?.config.fixed === fixed ? this.#running.address : undefined;
  }

  /** Starts, reloads or restarts it as needed. @throws Error with the server's own reason */
  async run(config: NatsConfig): Promise<void> {
    if (this.#running?.config.fixed !== config.fixed) await this.stop();
    const running = this.#running;
    if (running?.config.live === config.live) return;
    const { folder, name } = this.#options;
    await replaceFile(join(folder, `${name}.conf`), (file) =>
      file.writeFile(config.fixed + config.live),
    );
    if (running === undefined) return this.#start(config);
    running.config = config;
    running.child.kill("SIGHUP");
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
    // In a group of its own, so that Ctrl-C ends the replica first.
    const child = spawn("/bin/sh", ["-c", TIED, "sh", program, "-c", `${name}.conf`], {
      ...{ cwd: folder, env: {}, detached: true },
      stdio: ["ignore", "ignore", "pipe", "pipe"],
    });
    const [ready, ended] = [Promise.withResolvers<string>(), Promise.withResolvers<void>()];
    const running: Running = { child, config, ended: ended.promise };
    this.#running = running;
    const lastError = this.#follow(child, ready.resolve);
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
      running.address = await withinTime(
        ready.promise,
        START_LIMIT_MS,
        clock,
        "nats-server's start",
      );
    } catch (error) {
      await this.stop();
      throw error;
    }
  }

  /** Passes its log on. @returns gives the reason of a fatal error */
  #follow(child: ChildProcess, onReady: (address: string) => void): () => string {
    const { log, clock, name } = this.#options;
    let [address, fatal] = ["", ""];
    createInterface({ input: child.stderr as Readable }).on("line", (line) => {
      const [, level = "FTL", text = line] = LOG_LINE.exec(line) ?? [];
      address = /^Listening for client connections on (\S+)$/.exec(text)?.[1] ?? address;
      if (text === "Server is ready") onReady(address);
      if (level === "FTL") fatal = text;
      if (DISABLED.test(text)) {
        fatal = "it is restarted, because its disk was full";
        child.once(
          "exit",
          clock.after(RESTART_DISABLED_MS, () => void child.kill("SIGINT")),
        );
      }
      // A server that is down causes the same error every second, each time with other numbers.
      const isError = level === "ERR" && !text.endsWith(PROBED);
      const isNews = isError && this.#said.isDue(text.replaceAll(/\d+/g, ""), clock.nowMs());
      log[isNews ? "warn" : "debug"]({ nats: name }, text);
    });
    return () => fatal;
  }
}
