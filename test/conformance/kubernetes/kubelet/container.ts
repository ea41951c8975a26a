import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, writeFileSync } from "node:fs";
import { constants } from "node:os";
import type { FakeImage } from "../images.ts";
import type { PodNetwork } from "../network.ts";
import { type ProbeTarget, runProbeOrHook } from "./actions.ts";
import { containerRootScript } from "./container-root.ts";
import { containerFilePaths, type RunningContainer } from "./files.ts";
import type { ContainerSpec, PodObject, ProbeSpec } from "./objects.ts";
import { expandVariables, type PodEnvironment } from "./pod-inputs.ts";
import { type FakeNodeState, logToStderr, sleepUnlessAborted } from "./shared.ts";

const PATH = "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/** The restart backoff. It is shorter than the kubelet's (10 s to 5 min), so that tests run quickly. */
const RESTART_DELAY_MS = 1_000;
const MAX_RESTART_DELAY_MS = 10_000;

/** The state that a container shares with its pod. */
export interface ContainerDependencies {
  readonly node: FakeNodeState;
  readonly pod: PodObject;
  readonly network: PodNetwork;
  readonly inputs: PodEnvironment;
  /** Aborts when the pod's termination grace period ends. */
  readonly killed: AbortSignal;
  onChange(): void;
}

/** Runs, probes and restarts one container of a pod. */
export class ContainerRunner {
  readonly spec: ContainerSpec;
  /** The exit code of the last run; `undefined` before the first run and while running. */
  exitCode: number | undefined;
  isReady = false;
  readonly #deps: ContainerDependencies;
  readonly #stopping = new AbortController();
  readonly #started = Promise.withResolvers<void>();
  #done: Promise<void> = Promise.resolve();
  #running: (RunningContainer & ProbeTarget) | undefined;
  #startedAt: Date | undefined;
  #isStarted = false;
  #restartCount = 0;

  constructor(spec: ContainerSpec, deps: ContainerDependencies) {
    this.spec = spec;
    this.#deps = deps;
    deps.killed.addEventListener("abort", () => this.#killGroup());
  }

  /** Resolves when the startup probe has passed, or the container has exited and will not restart. */
  get started(): Promise<void> {
    return Promise.race([this.#started.promise, this.#done]);
  }

  get status(): object {
    const { name, image } = this.spec;
    const { exitCode } = this;
    const startedAt = this.#startedAt;
    const reason = exitCode === 0 ? "Completed" : "Error";
    let state: object = { waiting: { reason: "PodInitializing" } };
    if (exitCode !== undefined) state = { terminated: { exitCode, reason, startedAt } };
    else if (startedAt !== undefined) state = { running: { startedAt } };
    const counts = { restartCount: this.#restartCount, started: this.#isStarted };
    return { name, image, imageID: image, ready: this.isReady, state, ...counts };
  }

  /** Resolves when the container has ended and will not be restarted. */
  run(policy: PodObject["spec"]["restartPolicy"]): Promise<void> {
    const { signal } = this.#stopping;
    this.#done = (async () => {
      for (let runs = 0; !signal.aborted; runs++) {
        this.#restartCount = runs;
        this.exitCode = await this.#runOnce().catch((error: unknown) => {
          this.#log(String(error));
          return 128;
        });
        this.#set(false, false);
        if (policy === "Never" || (policy === "OnFailure" && this.exitCode === 0)) return;
        await sleepUnlessAborted(
          Math.min(RESTART_DELAY_MS * 2 ** runs, MAX_RESTART_DELAY_MS),
          signal,
        );
      }
    })();
    return this.#done;
  }

  /** Runs the preStop hook, and sends SIGTERM after `earlier` resolves. Resolves when the container exits. */
  async stop(earlier?: Promise<unknown>): Promise<void> {
    if (!this.#stopping.signal.aborted) {
      this.#stopping.abort();
      const hook = this.spec.lifecycle?.preStop;
      if (hook && this.#running) await runProbeOrHook(hook, this.#running, this.#deps.killed);
      await earlier;
      if (this.#running) signalProcess(this.#running.pid, "SIGTERM");
    }
    await this.#done;
  }

  async #runOnce(): Promise<number> {
    this.exitCode = undefined;
    this.#startedAt = new Date();
    const image =
      this.#deps.node.images[/([^/:@]+)(:[^/@]+)?(@.*)?$/.exec(this.spec.image)?.[1] ?? ""];
    if (image === undefined) {
      this.#log(`runs nothing for the image ${this.spec.image}`);
      this.#set(true, true);
      await once(this.#stopping.signal, "abort");
      return 0;
    }
    const { child, running } = this.#spawn(image);
    this.#running = running;
    const ended = new AbortController();
    void this.#probe(running, ended.signal);
    const [code, signal] = (await once(child, "exit")) as [number | null, NodeJS.Signals];
    ended.abort();
    this.#killGroup();
    this.#running = undefined;
    this.#log(`ended with ${code ?? signal}`);
    return code ?? 128 + constants.signals[signal];
  }

  #spawn(image: FakeImage) {
    const { node, pod, network, inputs } = this.#deps;
    const { spec } = this;
    const own = inputs.environment(spec);
    const env = { PATH, HOSTNAME: pod.spec.hostname ?? pod.metadata.name, ...image.env, ...own };
    const args = spec.args ?? (spec.command === undefined ? (image.cmd ?? []) : []);
    const command = [...(spec.command ?? image.entrypoint), ...args].map((arg) =>
      expandVariables(arg, own),
    );
    const security = { ...pod.spec.securityContext, ...spec.securityContext };
    const group = security.runAsGroup ?? image.user ?? 0;
    const asUser = [
      ...["setpriv", `--reuid=${security.runAsUser ?? image.user ?? 0}`, `--regid=${group}`],
      ...[
        `--groups=${security.fsGroup ?? group}`,
        "env",
        "-i",
        `--chdir=${spec.workingDir ?? "/"}`,
      ],
      ...Object.entries(env).map(([name, value]) => `${name}=${value}`),
    ];
    const { namespace, name } = pod.metadata;
    const files = containerFilePaths(node.folder, { namespace, pod: name, container: spec.name });
    const script = ["sh", "-c", containerRootScript(pod, spec, image, inputs), "container"];
    const [program = "", ...rest] = [...network.within, "unshare", "--mount", "--uts", ...script];
    const output = openSync(files.log, "a");
    const child = spawn(program, [...rest, ...asUser, ...command], {
      env: { PATH },
      stdio: ["ignore", output, output],
      detached: true,
    });
    closeSync(output);
    const { pid } = child;
    if (pid === undefined) throw new Error(`cannot start ${program}`);
    const enter = ["nsenter", `--target=${pid}`, "--net", "--mount", "--uts", "--root", "--wd"];
    const running = { pid, within: [...enter, ...asUser] };
    writeFileSync(files.running, JSON.stringify(running));
    return { child, running: { ...running, spec, ip: network.ip } };
  }

  async #probe(target: ProbeTarget, ended: AbortSignal): Promise<void> {
    const { startupProbe, readinessProbe, livenessProbe } = this.spec;
    const fail = (kind: string): void => {
      if (this.#stopping.signal.aborted) return;
      this.#log(`failed its ${kind} probe`);
      this.#killGroup();
    };
    this.#set(false, false);
    for await (const isGood of verdicts(startupProbe, target, ended)) {
      if (isGood) break;
      fail("startup");
    }
    if (ended.aborted) return;
    this.#set(true, readinessProbe === undefined);
    void (async () => {
      for await (const isGood of verdicts(livenessProbe, target, ended))
        if (!isGood) fail("liveness");
    })();
    for await (const isGood of verdicts(readinessProbe, target, ended)) {
      if (isGood !== this.isReady) this.#set(true, isGood);
    }
  }

  #set(isStarted: boolean, isReady: boolean): void {
    this.#isStarted = isStarted;
    this.isReady = isReady;
    if (isStarted) this.#started.resolve();
    this.#deps.onChange();
  }

  #killGroup(): void {
    if (this.#running) signalProcess(-this.#running.pid, "SIGKILL");
  }

  #log(line: string): void {
    const { namespace, name } = this.#deps.pod.metadata;
    logToStderr(`${namespace}/${name}/${this.spec.name} ${line}`);
  }
}

/** Yields true for each probe success, and false for each failure once the failure threshold is reached. */
async function* verdicts(probe: ProbeSpec | undefined, target: ProbeTarget, ended: AbortSignal) {
  if (probe === undefined) return;
  await sleepUnlessAborted((probe.initialDelaySeconds ?? 0) * 1_000, ended);
  for (
    let failures = 0;
    !ended.aborted;
    await sleepUnlessAborted(probe.periodSeconds * 1_000, ended)
  ) {
    const isGood = await runProbeOrHook(
      probe,
      target,
      AbortSignal.timeout(probe.timeoutSeconds * 1_000),
    );
    failures = isGood ? 0 : failures + 1;
    if (!ended.aborted && (isGood || failures >= probe.failureThreshold)) yield isGood;
  }
}

function signalProcess(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}
