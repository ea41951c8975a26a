import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { ExamplePipeline } from "../../support/docs/example-pipelines.ts";
import { WEIR_BUNDLE_PATH } from "../../support/programs/weir-process.ts";
import type { Replica } from "../harness/cluster.ts";
import { startPeriodicTask } from "../harness/periodic-task.ts";
import { type RegistrableProcess, Registrar } from "../harness/registrar.ts";
import type { Stage } from "../harness/stage.ts";
import { startVersionInstance } from "./versions.ts";

/** `deploy.sh` returns at once, as `kubectl apply` does, and its instance registers this much later. */
const DEPLOY_MS = 2_000;

const EXTRA_BUILD = "extra";

const SCRIPTS = {
  weir: `exec "${process.execPath}" "${WEIR_BUNDLE_PATH}" "$@"`,
  "deploy.sh": 'touch "wanted/$1" deployed',
  "undeploy.sh": 'rm -f "wanted/$1"',
};

export interface Job {
  /** The exit code of the first step that failed, or 0. */
  readonly exit: Promise<number | string>;
  /** Ends the running step. @param cleansUp false if the runner itself is lost */
  cancel(cleansUp: boolean): void;
}

/** One service, and the machine on which its pipeline runs. A version whose name ends in `bad` fails most requests. */
export class PipelineSite {
  readonly service: string;
  readonly #stage: Stage;
  readonly #pipeline: ExamplePipeline;
  readonly #folder: string;
  readonly #env: Record<string, string>;
  readonly #registrar: Registrar;
  readonly #running = new Map<string, RegistrableProcess>();
  #jobs = 0;
  #starts = 0;
  #build: { readonly version: string; readonly isBroken: boolean } | undefined;

  constructor(
    stage: Stage,
    replica: Replica,
    service: string,
    pipeline: ExamplePipeline,
    env: Record<string, string>,
  ) {
    this.service = service;
    this.#stage = stage;
    this.#pipeline = pipeline;
    this.#folder = join(stage.directory, service);
    this.#env = {
      ...pipeline.env,
      ...env,
      SERVICE: service,
      PATH: `${this.#folder}:/usr/bin:/bin`,
    };
    this.#registrar = new Registrar(stage, replica, service);
    mkdirSync(join(this.#folder, "wanted"), { recursive: true });
    for (const [name, text] of Object.entries(SCRIPTS))
      writeFileSync(join(this.#folder, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
    stage.onClose(startPeriodicTask(500, () => this.#reconcile()));
  }

  run(version: string): Job {
    const name = `${this.service}-job-${++this.#jobs}`;
    const variables = Object.entries({ ...this.#env, VERSION: version }).map((pair) =>
      pair.join("="),
    );
    let step: ReturnType<Stage["spawnCommand"]> | undefined;
    let cleansUp = true;
    const shell = (line: string): Promise<number | string> => {
      // With `exec`, a signal reaches the command, as it reaches a runner's whole process group.
      const command = line.includes("&&") ? line : `exec ${line}`;
      step = this.#stage.spawnCommand(name, [
        "env",
        "-i",
        "-C",
        this.#folder,
        ...variables,
        "sh",
        "-c",
        command,
      ]);
      return step.exited;
    };
    const work = async (): Promise<number | string> => {
      const started = await shell(this.#pipeline.start);
      if (started !== 0) return started;
      for (const line of this.#pipeline.steps) {
        const exit = await shell(line);
        if (exit !== 0 && cleansUp) await shell(this.#pipeline.cleanUp);
        if (exit !== 0) return exit;
      }
      return 0;
    };
    const cancel = (withCleanUp: boolean): void => {
      cleansUp = withCleanUp;
      step?.signal("SIGTERM");
    };
    return { exit: work(), cancel };
  }

  /** Makes the next deploy of a version also start this build under its label. The build runs until `stopBuild`. */
  addBuild(version: string, isBroken: boolean): void {
    this.#build = { version, isBroken };
    rmSync(join(this.#folder, "deployed"), { force: true });
  }

  async stopBuild(): Promise<void> {
    await this.#stop(EXTRA_BUILD);
  }

  async #stop(name: string): Promise<void> {
    const instance = this.#running.get(name);
    if (instance === undefined) return;
    this.#running.delete(name);
    await this.#registrar.deregister(instance);
    process.kill(instance.pid);
  }

  async #start(name: string, version: string, isBroken: boolean): Promise<void> {
    await delay(DEPLOY_MS);
    const behaviour = { delayMs: 20, failedShare: isBroken ? 0.7 : 0 };
    const id = `${version}-${this.service}-${++this.#starts}`;
    const instance = await startVersionInstance(this.#stage, id, behaviour);
    this.#running.set(name, instance);
    await this.#registrar.register(instance);
  }

  async #reconcile(): Promise<void> {
    const wanted = readdirSync(join(this.#folder, "wanted"));
    for (const name of this.#running.keys())
      if (name !== EXTRA_BUILD && !wanted.includes(name)) await this.#stop(name);
    for (const version of wanted.filter((one) => !this.#running.has(one)))
      await this.#start(version, version, version.endsWith("bad"));
    const build = this.#build;
    if (build === undefined || !existsSync(join(this.#folder, "deployed"))) return;
    this.#build = undefined;
    await this.#start(EXTRA_BUILD, build.version, build.isBroken);
  }
}
