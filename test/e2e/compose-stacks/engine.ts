import { mkdirSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { Fixture } from "../../support/harness/fixture.ts";
import { RunningProcess } from "../../support/harness/running-process.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { runScript } from "./shell.ts";

export const HOST_ADDRESS = "10.85.0.1";
export const OUTSIDE_ADDRESS = "10.85.0.2";

/**
 * A Docker host, linked to a second network namespace that stands for the outside world. The namespaces have no names, and the host has
 * its own process IDs and mounts, so the kernel removes every container and link even when the run is interrupted.
 */
export class Engine {
  readonly #folder = Fixture.current.newFolder();
  readonly socket = join(this.#folder, "run/docker.sock");
  readonly #host = new RunningProcess("unshare", [
    ..."--net --pid --mount-proc --kill-child bash -ec".split(" "),
    // An empty /run hides the machine's containerd, and resolv.conf may be a link into it. The waiting shell reaps orphans.
    `resolver=$(readlink -m /etc/resolv.conf); mount -t tmpfs tmpfs /run
    if [[ $resolver == /run/* ]]; then install -D /dev/null "$resolver"; fi
    echo nameserver ${OUTSIDE_ADDRESS} >/run/resolver; mount --bind /run/resolver "$resolver"
    mount --make-rshared /; echo ready; sleep infinity & wait`,
  ]);
  readonly #outside = new RunningProcess("unshare", [
    "--net",
    process.execPath,
    join(import.meta.dirname, "outside-main.ts"),
  ]);
  readonly #namespaces = `/proc/${this.#host.child.pid}/ns`;
  readonly #enterHost = [
    `--net=${this.#namespaces}/net`,
    `--mount=${this.#namespaces}/mnt`,
    `--pid=${this.#namespaces}/pid_for_children`,
  ];
  /** The argument with which nsenter enters the outside world. */
  readonly enterOutside = `--net=/proc/${this.#outside.child.pid}/ns/net`;
  #daemon: RunningProcess | undefined;

  /** Starts the engine. The current fixture stops it. */
  async boot(): Promise<void> {
    await Promise.all([this.#host.line(/ready/), this.#outside.line(/ready/)]);
    await runScript(`nsenter ${this.enterOutside} sh -ec '
      ip link add eth0 type veth peer name eth0 netns ${this.#host.child.pid}
      ip addr add ${OUTSIDE_ADDRESS}/24 dev eth0; ip link set eth0 up'`);
    await this.run(`ip link set lo up; ip addr add ${HOST_ADDRESS}/24 dev eth0; ip link set eth0 up
      ip route add default via ${OUTSIDE_ADDRESS}`);
    for (const name of ["run", "client/cli-plugins"])
      mkdirSync(join(this.#folder, name), { recursive: true });
    this.#writeSettings(false);
    await this.#start();
    Fixture.current.defer(() => this.#stop());
    Fixture.current.defer(() => this.clear());
  }

  /** Runs a script in the host's network namespace, where `docker` calls this engine. */
  run(script: string, cwd = this.#folder, variables: NodeJS.ProcessEnv = {}): Promise<string> {
    const env = {
      ...process.env,
      ...variables,
      DOCKER_HOST: `unix://${this.socket}`,
      DOCKER_SOCKET: this.socket,
      DOCKER_CONFIG: join(this.#folder, "client"),
      no_proxy: "*",
    };
    const quoted = `'${script.replaceAll("'", "'\\''")}'`;
    return runScript(`nsenter --net=${this.#namespaces}/net bash -o pipefail -ec ${quoted}`, {
      cwd,
      env,
    });
  }

  /** Makes a program the `docker compose` of later scripts. @returns its version */
  useCompose(program: string): Promise<string> {
    return this.run(
      `test -x "${resolve(program)}"; ln -sf "${resolve(program)}" client/cli-plugins/docker-compose; docker compose version --short`,
    );
  }

  /** Removes everything but the images. */
  async clear(): Promise<void> {
    // The stop guard may be removing itself, which makes a removal of it fail.
    await this.run(`for try in 1 2 3; do docker ps -aq | xargs -r docker rm -f && break; sleep 1; done
      test -z "$(docker ps -aq)"; docker network prune -f; docker volume prune -af
      nft delete table inet weir_docker || true`);
  }

  /** Kills a container's process 1. After `docker kill`, the restart policy would not apply. */
  async crash(container: string): Promise<void> {
    const pid = Number(await this.run(`docker inspect -f '{{.State.Pid}}' ${container}`));
    if (!(pid > 0)) throw new Error(`${container} is not running`);
    await this.#signal("KILL", `${pid}`);
  }

  async restart(hasLiveRestore: boolean): Promise<void> {
    this.#writeSettings(hasLiveRestore);
    await this.#signal("HUP");
    await waitUntil(
      "the engine reloads its settings",
      async () =>
        (await this.run("docker info -f '{{.LiveRestoreEnabled}}'")) === `${hasLiveRestore}`,
      { intervalMs: 200 },
    );
    await this.#stop();
    await this.#start();
  }

  #writeSettings(hasLiveRestore: boolean): void {
    const settings = {
      "data-root": resolve(process.env["STACKS_DATA_ROOT"] ?? join(this.#folder, "data")),
      "live-restore": hasLiveRestore,
      hosts: [`unix://${this.socket}`],
      pidfile: "/run/docker.pid",
    };
    writeFileSync(join(this.#folder, "daemon.json"), JSON.stringify(settings));
  }

  async #start(): Promise<void> {
    this.#daemon = new RunningProcess("nsenter", [
      ...this.#enterHost,
      "dockerd",
      "--config-file",
      join(this.#folder, "daemon.json"),
    ]);
    await this.#daemon.line(/API listen on/, { intervalMs: 50 });
  }

  async #stop(): Promise<void> {
    await this.#signal("TERM");
    await this.#daemon?.exited;
  }

  async #signal(signal: string, pid = "$(cat /run/docker.pid)"): Promise<void> {
    await runScript(`nsenter ${this.#enterHost.join(" ")} sh -c 'kill -${signal} ${pid}'`);
  }
}
