import { extname } from "node:path";
import { fileURLToPath } from "node:url";
import { hash64 } from "../../../../shared/core/hash.ts";
import { errorMessage, MeshError } from "../../../../shared/core/mesh-error.ts";
import type { DockerProblem } from "../../../../shared/core/status-report.ts";
import type { Log } from "../../../../shared/log/log.ts";
import type { DockerConfig } from "../config.ts";
import type { DockerEngine } from "../io/engine.ts";
import type { ContainerSetup } from "../io/engine-responses.ts";
import type { HostProcesses } from "../io/host-processes.ts";

export const GUARD_NAME = "weir-stop-guard";

/** Holds a hash of the container's settings. Only a container with this label is ever replaced. */
const SETTINGS_LABEL = "weir.stop-guard";

/** The guard's entry file: `main.ts` in the sources, or a sibling file in the bundle. */
const ENTRY = fileURLToPath(
  new URL(extname(import.meta.url) === ".ts" ? "./main.ts" : "./stop-guard.js", import.meta.url),
);

/** At Docker's shutdown, the guard may have to wait for an agent that hangs. */
const STOP_TIMEOUT_SECONDS = 60;

interface Dependencies {
  readonly log: Log;
  readonly engine: DockerEngine;
  readonly processes: HostProcesses;
  config(): DockerConfig;
}

/** Keeps the stop guard running in a container of its own, which belongs to no Compose project and so outlives the agent's. */
export class GuardContainer {
  /** Why the last review has failed, if it has. */
  problems: readonly DockerProblem[] = [];
  readonly #deps: Dependencies;
  #settings: object | undefined;
  #reviewing: Promise<void> | undefined;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /** Creates, replaces or starts the container. Never rejects. */
  review(): Promise<void> {
    this.#reviewing ??= this.#ensure()
      .then(() => undefined, errorMessage)
      .then((why) => {
        this.#reviewing = undefined;
        const description = `the agent cannot keep the stop guard running, so Docker kills containers with stop_signal: SIGCONT while the agent is down: ${why}`;
        if (why !== undefined && this.problems.length === 0) this.#deps.log.warn({}, description);
        this.problems =
          why === undefined ? [] : [{ container: GUARD_NAME, description, isBlocking: false }];
      });
    return this.#reviewing;
  }

  async #ensure(): Promise<void> {
    const { engine, config } = this.#deps;
    this.#settings ??= guardSettings(await this.#ownSetup(), config());
    const hash = hash64(JSON.stringify(this.#settings)).toString(16);
    const existing = await engine.readSetup(GUARD_NAME);
    const existingHash = existing?.Config.Labels[SETTINGS_LABEL];
    if (existing !== undefined && existingHash === undefined)
      throw new MeshError("INVALID_ARGUMENT", "another container has its name; rename that one");
    if (existingHash === hash && existing?.State.Running) return;
    if (existingHash !== hash) {
      if (existing !== undefined) await engine.remove(existing.Id);
      // An image that Compose has built carries the labels of the agent's project.
      const unowned = { "com.docker.compose.project": "", "com.docker.compose.service": "" };
      const Labels = { ...unowned, [SETTINGS_LABEL]: hash };
      await engine.create(GUARD_NAME, { ...this.#settings, Labels });
    }
    await engine.start(GUARD_NAME);
  }

  async #ownSetup(): Promise<ContainerSetup> {
    const { engine, processes } = this.#deps;
    const id = processes.ownContainerId();
    const own = id === undefined ? undefined : await engine.readSetup(id);
    if (own !== undefined) return own;
    throw new MeshError(
      "INVALID_ARGUMENT",
      "the guard needs the agent's image; run the agent in a container of this engine",
    );
  }
}

/** The guard gets the agent's image and its access to Docker, but neither its identity nor NET_ADMIN. */
function guardSettings(
  { Image, Config, HostConfig, Mounts }: ContainerSetup,
  { engineSocket, docker }: DockerConfig,
): object {
  const socketMounts = (Mounts ?? []).filter(
    ({ Type, Destination }) => Type === "bind" && `${engineSocket}/`.startsWith(`${Destination}/`),
  );
  if (socketMounts.length === 0)
    throw new MeshError(
      "INVALID_ARGUMENT",
      `no bind mount of the agent's container holds ${engineSocket}; set DOCKER_HOST to the mounted path`,
    );
  return {
    Image,
    User: Config.User,
    Entrypoint: [process.execPath, ENTRY],
    Cmd: [engineSocket, docker.gateway],
    Healthcheck: { Test: ["NONE"] },
    StopTimeout: STOP_TIMEOUT_SECONDS,
    HostConfig: {
      ...HostConfig,
      NetworkMode: "host",
      RestartPolicy: { Name: "always" },
      ReadonlyRootfs: true,
      CapDrop: ["ALL"],
      CapAdd: ["KILL"],
      Binds: socketMounts.map(({ Source, Destination }) => `${Source}:${Destination}:ro`).sort(),
    },
  };
}
