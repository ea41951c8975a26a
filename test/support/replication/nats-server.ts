import { appendFileSync } from "node:fs";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  findProgram,
  installProgram,
  NATS_SERVER,
  type PinnedProgram,
} from "../../../scripts/pinned-programs.ts";
import { freePort } from "../harness/free-port.ts";
import { RunningProcess } from "../harness/running-process.ts";

const LOOPBACK = "127.0.0.1";

/** A start is retried on another port, because two tests on one machine may pick the same port. */
const START_ATTEMPTS = 3;

/** The timeout of monitoring requests, in case the server is frozen or deadlocked. */
const MONITOR_TIMEOUT_MS = 10_000;

export interface NatsServerOptions {
  /** The nats-server to run. Defaults to the version that Weir ships. */
  readonly program?: PinnedProgram;
  /** The port to listen on; a free port by default. */
  readonly port?: number;
  /** The address to listen on; loopback by default. */
  readonly host?: string;
  /** A command prefix for the server, for example to run it in a network namespace. */
  readonly within?: readonly string[];
  /** Extra lines for the server's configuration: authorization, tls, max_payload, cluster. */
  readonly config?: string;
  /** Enables streams and key-value buckets, stored in a folder that survives restarts. */
  readonly hasJetStream?: boolean;
  /** Opens the monitoring port, which `monitor` reads. */
  readonly hasMonitor?: boolean;
  /** A file that receives a copy of the server's log. */
  readonly logPath?: string;
}

/** Returns the path of nats-server, or `undefined` if the set-up could not install it. */
export function findNatsServer(): string | undefined {
  return findProgram(NATS_SERVER);
}

/** A real nats-server in its own process, which keeps its port across restarts. */
export class NatsServerProcess {
  readonly port: number;
  readonly #folder: string;
  readonly #options: NatsServerOptions;
  #monitorPort: number | undefined;
  #process: RunningProcess | undefined;

  private constructor(options: NatsServerOptions, port: number, folder: string) {
    this.#options = options;
    this.port = port;
    this.#folder = folder;
  }

  /** Starts a server, and resolves once it accepts connections. */
  static async start(options: NatsServerOptions = {}): Promise<NatsServerProcess> {
    for (let attempt = 1; ; attempt++) {
      const folder = await mkdtemp(join(tmpdir(), "weir-nats-"));
      const port = options.port ?? (await freePort());
      const server = new NatsServerProcess(options, port, folder);
      if (options.hasMonitor) server.#monitorPort = await freePort();
      try {
        await server.start();
        return server;
      } catch (error) {
        await server.stop();
        if (attempt === START_ATTEMPTS || options.port !== undefined) throw error;
      }
    }
  }

  /** The server's URL, without credentials. */
  get url(): string {
    return `nats://${this.#options.host ?? LOOPBACK}:${this.port}`;
  }

  /** Reads a page of the monitoring port, such as `/jsz`, whatever its status code. Needs `hasMonitor`. */
  async monitor<Page>(path: string): Promise<Page> {
    if (this.#monitorPort === undefined) throw new Error("this server has no monitoring port");
    const signal = AbortSignal.timeout(MONITOR_TIMEOUT_MS);
    const response = await fetch(`http://${LOOPBACK}:${this.#monitorPort}${path}`, { signal });
    return (await response.json()) as Page;
  }

  /** Starts or restarts the server, on the same port and with the same streams. */
  async start(program = this.#options.program ?? NATS_SERVER): Promise<void> {
    const binary = await installProgram(program);
    await this.configure(this.#options.config ?? "");
    const command = [
      ...(this.#options.within ?? []),
      binary,
      "-c",
      join(this.#folder, "nats.conf"),
    ];
    const child = new RunningProcess(command[0] ?? binary, command.slice(1), {});
    this.#process = child;
    const { logPath } = this.#options;
    if (logPath) child.child.stderr?.on("data", (text: string) => appendFileSync(logPath, text));
    await child.line(/Server is ready/);
  }

  /** Writes the configuration; `signal("SIGHUP")` makes a running server read it. */
  async configure(config: string): Promise<void> {
    const jetStream = this.#options.hasJetStream
      ? `jetstream { store_dir: "${join(this.#folder, "streams")}" }`
      : "";
    const monitor =
      this.#monitorPort === undefined ? "" : `http: "${LOOPBACK}:${this.#monitorPort}"`;
    const text = `host: "${this.#options.host ?? LOOPBACK}"\nport: ${this.port}\nlame_duck_duration: "30s"\nlame_duck_grace_period: "1s"\n${jetStream}\n${monitor}\n${config}\n`;
    await writeFile(join(this.#folder, "nats.conf"), text);
  }

  get pid(): number {
    return this.#process?.child.pid ?? 0;
  }

  /** `SIGSTOP` freezes, `SIGCONT` wakes, `SIGHUP` reloads, `SIGUSR2` begins the lame duck mode. */
  signal(signal: "SIGSTOP" | "SIGCONT" | "SIGHUP" | "SIGUSR2"): void {
    this.#process?.child.kill(signal);
  }

  /** Sends SIGKILL and waits for the exit. `start` restarts the server. */
  async kill(): Promise<void> {
    await this.#process?.end("SIGKILL");
  }

  /** Sends SIGTERM and waits for the exit. `start` restarts the server. */
  async shutDown(): Promise<void> {
    await this.#process?.end("SIGTERM");
  }

  /** Deletes the stopped server's streams, to simulate disk loss. */
  wipe(): Promise<void> {
    return rm(join(this.#folder, "streams"), { recursive: true, force: true });
  }

  /** Kills the server permanently, and removes its files. */
  async stop(): Promise<void> {
    await this.kill();
    await rm(this.#folder, { recursive: true, force: true });
  }
}
