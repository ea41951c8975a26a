/** The control plane of one trial, and the commands that an operator runs on its machine. */
import { readFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { launchServer } from "../harness/server.ts";
import { MACHINE_NAMES } from "./graph.ts";
import type { Finding } from "./judge.ts";
import type { Site } from "./site.ts";

const [MACHINE] = MACHINE_NAMES;

export class Operator {
  /** The entry script of the build under test. */
  readonly main: string;
  readonly #site: Site;

  constructor(site: Site, main: string) {
    this.#site = site;
    this.main = main;
  }

  /** Creates a CA and starts one replica. */
  async startServer(): Promise<void> {
    const { stage, folder } = this.#site;
    const { ip, within } = this.#site.machine(MACHINE);
    const stateDir = join(folder, "server");
    await this.weir("init", "--state-dir", stateDir);
    const server = launchServer(stage, stateDir, {
      address: "0.0.0.0:7400",
      adminAddress: "127.0.0.1:7401",
      advertise: `${ip}:7400`,
      stateDir,
      within,
      release: { main: this.main },
    });
    this.#site.adopt(MACHINE, server);
    await waitUntil(
      "the server listens",
      () => readFileSync(server.logPath, "utf8").includes("7400"),
      { intervalMs: 300 },
    );
  }

  /** @returns the command's trimmed output @throws Error if the command fails */
  async weir(...args: string[]): Promise<string> {
    const { exit, stdout, stderr } = await this.#run(args);
    if (exit !== 0)
      throw new Error(`weir ${args.join(" ")} ended with ${exit}: ${stderr}${stdout}`);
    return stdout.trim();
  }

  /** @returns a token that every machine can use */
  joinToken(services: readonly string[]): Promise<string> {
    const flags = services.flatMap((name) => ["--service", name]);
    // The first token also waits for the server to start.
    return waitUntil(
      "the server creates a token",
      () => this.weir("token", "create", "--uses", "9", ...flags),
      { intervalMs: 1_000 },
    );
  }

  async apply(kind: string, name: string, spec: object): Promise<void> {
    const path = this.#pathOf(`${kind}-${name}.yaml`);
    await writeFile(path, JSON.stringify({ kind, name, spec }));
    await this.weir("apply", "-f", path);
  }

  /** Runs `weir check` once, and keeps its output as `NAME.json`. */
  async check(name: string): Promise<Finding[]> {
    const { exit, stdout, stderr } = await this.#run(["check", "-o", "json"]);
    if (stdout === "") throw new Error(`weir check ended with ${exit}: ${stderr}`);
    await writeFile(this.#pathOf(`${name}.json`), stdout);
    return (JSON.parse(stdout) as { findings: Finding[] }).findings;
  }

  #pathOf(file: string): string {
    return join(this.#site.stage.directory, this.#site.folder, file);
  }

  #run(args: readonly string[]): ReturnType<Site["stage"]["command"]> {
    const { stage, folder } = this.#site;
    const { within } = this.#site.machine(MACHINE);
    return stage.command(
      [...args, "--identity", join(folder, "operator")],
      undefined,
      within,
      this.main,
    );
  }
}
