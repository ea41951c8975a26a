import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { hostname } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { COMPILE_CACHE, WEIR_BUNDLE_PATH } from "../../support/programs/weir-process.ts";
import type { SpawnedProgram, Stage } from "../harness/stage.ts";
import { NAMES, SERVERS, type ServerName } from "./addresses.ts";

const NETWORK_PROGRAM = fileURLToPath(new URL("./network-program.ts", import.meta.url));
const PATIENCE = { timeoutMs: 180_000 };

const RESOLVER_FILES = {
  hosts: `127.0.0.1 localhost ${hostname()}\n`,
  "resolv.conf": "nameserver 127.0.0.1\n",
  "nsswitch.conf": "passwd: files\ngroup: files\nhosts: files dns\n",
};

export interface Script extends SpawnedProgram {
  /** Both stdout and stderr. */
  output(): string;
  stop(signal?: NodeJS.Signals): Promise<unknown>;
}

/** A folder with network and mount namespaces. It has its own DNS server, and no interface but loopback. */
export class Site {
  readonly #stage: Stage;
  readonly #name: string;
  readonly #directory: string;
  readonly #names = { ...NAMES };
  #holderPid = 0;

  private constructor(stage: Stage, name: string) {
    this.#stage = stage;
    this.#name = name;
    this.#directory = join(stage.directory, name);
  }

  static async open(stage: Stage, name: string): Promise<Site> {
    const site = new Site(stage, name);
    mkdirSync(site.#directory);
    for (const [file, text] of Object.entries(RESOLVER_FILES)) site.write(file, text);
    site.write("names.json", JSON.stringify(NAMES));
    site.write("plaintext.log", "");
    site.writeScript("weir", `exec node '${WEIR_BUNDLE_PATH}' "$@"`);
    const setup = [
      "ip link set lo up",
      ...Object.values(SERVERS).map(({ ip }) => `ip addr add ${ip}/32 dev lo`),
      ...Object.keys(RESOLVER_FILES).map((file) => `mount --bind ${file} /etc/${file}`),
      // The C library would ask nscd, which resolves names outside the namespaces.
      "if [ -d /run/nscd ]; then mount -t tmpfs none /run/nscd; fi",
      `exec env -u NODE_EXTRA_CA_CERTS node '${NETWORK_PROGRAM}'`,
    ];
    const holder = site.#spawn("network", ["unshare", "--net", "--mount"], setup.join("\n"));
    site.#holderPid = (await waitForOutput(holder, /is up/)).pid;
    return site;
  }

  write(file: string, text: string, mode = 0o644): void {
    const path = join(this.#directory, file);
    writeFileSync(`${path}.new`, text, { mode });
    renameSync(`${path}.new`, path);
  }

  writeScript(file: string, script: string): void {
    this.write(file, `#!/bin/sh\n${script}\n`, 0o755);
  }

  read(file: string): string {
    return readFileSync(join(this.#directory, file), "utf8");
  }

  pointName(name: string, server: ServerName): void {
    this.#names[name] = server;
    this.write("names.json", JSON.stringify(this.#names));
  }

  /** All bytes that the taps have seen outside TLS. */
  get plaintextBytes(): number {
    const lines = this.read("plaintext.log").split("\n");
    return lines.reduce((sum, line) => sum + Number(line), 0);
  }

  /** Starts a shell script, and waits until its output matches `ready`. */
  start(name: string, script: string, ready: RegExp): Promise<Script> {
    return waitForOutput(this.#enter(name, script), ready);
  }

  /** Runs a shell script to its end. @returns its output @throws Error with the output if it fails */
  async run(script: string): Promise<string> {
    const shell = this.#enter("commands", script);
    const exit = await waitUntil(`this ends: ${script}`, () => shell.exited, PATIENCE);
    if (exit !== 0) throw new Error(`a command ended with ${exit}: ${shell.output()}`);
    return shell.output();
  }

  #enter(name: string, script: string): Script {
    return this.#spawn(name, ["nsenter", "-t", `${this.#holderPid}`, "--net", "--mount"], script);
  }

  #spawn(name: string, within: readonly string[], script: string): Script {
    const program = this.#stage.spawnCommand(`${this.#name}-${name}`, [
      ...within,
      ...["env", "-i", "-C", this.#directory],
      `PATH=${this.#directory}:${dirname(process.execPath)}:${process.env["PATH"]}:/usr/sbin`,
      `HOME=${this.#directory}`,
      `NODE_COMPILE_CACHE=${COMPILE_CACHE}`,
      `NODE_EXTRA_CA_CERTS=${this.#directory}/ca.crt`,
      ...["bash", "--norc", "-ec", `exec 2>&1\n${script}`],
    ]);
    let output = "";
    program.child.stdout?.on("data", (bytes) => (output += bytes));
    return {
      ...program,
      output: () => output.trim(),
      stop: (signal = "SIGTERM") => {
        program.signal(signal);
        return waitUntil(`${name} stops`, () => program.exited, PATIENCE);
      },
    };
  }
}

export async function waitForOutput(script: Script, pattern: RegExp): Promise<Script> {
  const matches = (): boolean => pattern.test(script.output());
  const isOver = (): boolean => matches() || script.child.stdout?.readableEnded === true;
  await waitUntil(`${script.name} prints ${pattern}`, isOver, PATIENCE);
  if (!matches()) throw new Error(`${script.name} ended: ${script.output()}`);
  return script;
}
