import { execFile, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { waitUntil } from "../../support/harness/wait-until.ts";
import type { SimulatedMachine } from "../cluster/network.ts";
import type { SpawnedProgram, Stage } from "../harness/stage.ts";
import type { ContainerArtifacts } from "./artifacts.ts";

/** The timeout of every wait. Longer than the job timeouts of the systemd units. */
export const WAIT_TIMEOUT_MS = 180_000;

/** Creates an operator account with sudo, and the manual's example application. */
const SET_UP = `useradd --uid 1000 --create-home ann
echo 'ann ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/ann
chown ann /backup
ln -s /packages/new /home/ann/dist.packages
echo orders >/srv/index.html
printf '#!/bin/sh\\nexec busybox httpd -f -p $2 -h /srv\\n' >/usr/local/bin/orders
chmod 755 /usr/local/bin/orders`;

/** The boot script. It runs in its own mount namespace, so the overlay disappears with the container. */
const BOOT = `for group in $CGROUPS; do mkdir -p $group; echo $$ >$group/cgroup.procs; done
mount -t overlay overlay -o "lowerdir=$IMAGE,upperdir=disk,workdir=work" root
exec systemd-nspawn -D root --boot --register=no --keep-unit --console=passive --resolv-conf=off --link-journal=no "$@"`;

/** A Debian machine that runs systemd. All containers of a run share `/backup` and `/safe`. */
export class Container {
  readonly name: string;
  readonly ip: string;
  readonly #stage: Stage;
  readonly #cgroups: readonly string[];
  readonly #command: readonly string[];
  #nspawn: SpawnedProgram | undefined;
  #initPid: number | undefined;

  constructor(
    stage: Stage,
    artifacts: ContainerArtifacts,
    name: string,
    machine: SimulatedMachine,
  ) {
    this.name = name;
    this.ip = machine.ip;
    this.#stage = stage;
    this.#cgroups = ownCgroups().map((parent) => join(parent, machine.name));
    const home = join(stage.directory, name);
    for (const part of ["disk/etc", "work", "root", "../backup", "../safe"])
      mkdirSync(join(home, part), { recursive: true });
    writeFileSync(join(home, "disk/etc/hostname"), `${name}\n`);
    writeFileSync(join(home, "disk/etc/hosts"), `127.0.0.1 localhost ${name}\n`);
    writeFileSync(
      join(home, "disk/etc/machine-id"),
      `${crypto.randomUUID().replaceAll("-", "")}\n`,
    );
    this.#command = [
      ...[
        "env",
        `--chdir=${home}`,
        `CGROUPS=${this.#cgroups.join(" ")}`,
        `IMAGE=${artifacts.image}`,
      ],
      ...["unshare", "--mount", "sh", "-ec", BOOT, "boot"],
      `--machine=${machine.name}`,
      "--capability=CAP_NET_ADMIN",
      `--network-namespace-path=/run/netns/${machine.name}`,
      `--bind-ro=${artifacts.oldPackages}:/packages/old`,
      `--bind-ro=${artifacts.newPackages}:/packages/new`,
      ...["backup", "safe"].map((shared) => `--bind=${stage.directory}/${shared}:/${shared}`),
    ];
    process.once("exit", () => this.#kill());
    stage.onClose(async () => {
      if (this.#initPid !== undefined)
        writeFileSync(
          join(stage.directory, `${name}.journal`),
          await this.#enter(["journalctl", "-o", "short-precise"]).catch(String),
        );
      await this.cutPower();
    });
  }

  /** Resolves when systemd has finished its start jobs. */
  async boot(): Promise<void> {
    const isFirstBoot = this.#nspawn === undefined;
    this.#nspawn = this.#stage.spawnCommand(this.name, this.#command);
    const { pid, exited } = this.#nspawn;
    void exited.then(() => {
      this.#initPid = undefined;
    });
    await waitUntil(
      `${this.name} boots`,
      async () => {
        await delay(300);
        const children = spawnSync("ps", ["-o", "pid=,comm=", "--ppid", `${pid}`]).stdout;
        this.#initPid = Number(/(\d+) systemd$/m.exec(String(children))?.[1]) || undefined;
        return /^(running|degraded)$/m.test(
          await this.#enter(["sh", "-c", "systemctl is-system-running --wait || true"]),
        );
      },
      { timeoutMs: WAIT_TIMEOUT_MS },
    );
    if (isFirstBoot) await this.#enter(["sh", "-ec", SET_UP]);
  }

  /** Runs a script as the operator. @returns both output streams; rejects when a command fails */
  run(script: string): Promise<string> {
    const user = ["setpriv", "--reuid=ann", "--regid=ann", "--init-groups"];
    const home = ["env", "--chdir=/home/ann", "HOME=/home/ann", "USER=ann"];
    return this.#enter([...user, ...home, "bash", "-ec", script]);
  }

  async reboot(): Promise<void> {
    // The shutdown may kill the command before it returns.
    await this.#enter(["systemctl", "reboot"]).catch(() => undefined);
    await waitUntil(`${this.name} shuts down`, () => this.#initPid === undefined, {
      timeoutMs: WAIT_TIMEOUT_MS,
    });
    await this.cutPower();
    await this.boot();
  }

  /** Kills the container. Unlike a real power failure, this keeps the page cache. */
  async cutPower(): Promise<void> {
    this.#kill();
    await this.#nspawn?.exited;
    for (const group of this.#cgroups) spawnSync("find", [group, "-type", "d", "-delete"]);
  }

  #kill(): void {
    if (this.#initPid === undefined) this.#nspawn?.signal("SIGKILL");
    else process.kill(this.#initPid, "SIGKILL");
  }

  #enter(command: readonly string[]): Promise<string> {
    if (this.#initPid === undefined) return Promise.reject(new Error(`${this.name} is off`));
    const args = [
      "-t",
      `${this.#initPid}`,
      "-a",
      "env",
      "-i",
      "PATH=/usr/sbin:/usr/bin",
      ...command,
    ];
    return new Promise((resolve, reject) => {
      execFile(
        "nsenter",
        args,
        { timeout: WAIT_TIMEOUT_MS, maxBuffer: 2 ** 26 },
        (error, stdout, stderr) =>
          error
            ? reject(new Error(`exit code ${error.code}: ${stdout}${stderr}`))
            : resolve(stdout + stderr),
      ).stdin?.end();
    });
  }
}

/** The cgroups of this process in the hierarchies that systemd uses. Each container needs its own cgroup below them. */
function ownCgroups(): string[] {
  const unified = existsSync("/sys/fs/cgroup/cgroup.procs") ? "" : "unified";
  const lines = readFileSync("/proc/self/cgroup", "utf8").matchAll(
    /^\d+:(?:name=(systemd))?:(.*)$/gm,
  );
  return Array.from(lines, ([, hierarchy = unified, path = ""]) =>
    join("/sys/fs/cgroup", hierarchy, path),
  ).filter(existsSync);
}
