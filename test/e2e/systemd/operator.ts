import { appendFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { markedCodeBlocksIn } from "../../support/docs/text-fences.ts";
import type { Stage } from "../harness/stage.ts";
import { type Container, WAIT_TIMEOUT_MS } from "./container.ts";

const PAGES = [
  "start/adding-a-service",
  "start/installing",
  "tasks/operating",
  "tasks/backup",
  "tasks/recovery",
  "tasks/upgrading",
];

const RETRY_MS = 1_500;

/** Runs commands and runbooks, and remembers which changes the cluster has acknowledged. */
export class RunbookOperator {
  steps = 0;
  readonly lost = new Set<string>();
  readonly #runbooks = new Map(
    PAGES.flatMap((page) => [...markedCodeBlocksIn(`docs/${page}.md`, "systemd")]),
  );
  readonly unusedRunbooks = new Set(this.#runbooks.keys());
  readonly #acknowledged: string[] = [];
  readonly #stage: Stage;
  #token = "";

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  /** The commands of a runbook, with `TOKEN` replaced by the last token that any command printed. */
  runbook(name: string, values: Readonly<Record<string, string>> = {}): string {
    const code = this.#runbooks.get(name);
    if (code === undefined) throw new Error(`the manual has no runbook ${name}`);
    this.unusedRunbooks.delete(name);
    this.#stage.note(`runbook ${name}`);
    return Object.entries({ ...values, TOKEN: this.#token }).reduce(
      (text, [placeholder, value]) => text.replaceAll(placeholder, value),
      code,
    );
  }

  /** Follows a runbook on several machines at once. */
  async follow(
    name: string,
    machines: readonly Container[],
    values?: Readonly<Record<string, string>>,
  ): Promise<void> {
    const code = this.runbook(name, values);
    await Promise.all(machines.map((machine) => this.run(machine, code)));
  }

  /** Rejects unless the script succeeds with matching output. @param patienceMs how long to repeat the script */
  async run(machine: Container, script: string, wanted = /^/, patienceMs = 0): Promise<string> {
    this.steps++;
    for (const endMs = performance.now() + patienceMs; ; await delay(RETRY_MS)) {
      const output = await machine.run(script).catch((error: Error) => error);
      const transcript = `${machine.name}$ ${script}\n${output}\n`;
      appendFileSync(this.#stage.logFor("operator"), `${new Date().toISOString()} ${transcript}`);
      if (typeof output === "string" && wanted.test(output)) {
        this.#token = /weir-join-\S+/.exec(output)?.[0] ?? this.#token;
        return output;
      }
      if (performance.now() >= endMs) throw new Error(`expected ${wanted} from ${transcript}`);
    }
  }

  /** Repeats a script until it succeeds with matching output. */
  until(machine: Container, script: string, wanted?: RegExp): Promise<string> {
    return this.run(machine, script, wanted, WAIT_TIMEOUT_MS);
  }

  /** Applies a Route to `orders` and records it, so that later checks detect if the Route is lost. */
  async change(machine: Container, name = `route-${this.#acknowledged.length}`): Promise<void> {
    const route = `kind: Route\nname: ${name}\nspec: { rules: [{ backends: [{ service: orders }] }] }`;
    await this.until(machine, `echo '${route}' | weir apply -f -`);
    this.#acknowledged.push(name);
  }

  /** Waits for redundancy, looks for every acknowledged change at every replica, and makes another change. */
  async verify(replicas: readonly [Container, ...Container[]]): Promise<void> {
    const [first] = replicas;
    await this.until(first, "weir members", /any one machine: yes/);
    for (const { ip } of replicas) {
      const listed = await this.until(first, `weir get -o json --server ${ip}:7400`);
      for (const name of this.#acknowledged) if (!listed.includes(`"${name}"`)) this.lost.add(name);
    }
    await this.change(first);
    this.#stage.note("the cluster is redundant and accepts changes");
  }
}
