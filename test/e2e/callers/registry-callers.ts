/** Drains and rolling deploys, as the clients of Consul, Eureka and Nacos experience them with their default caches. */

import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import type { LoadLoop } from "../../support/load/load-loop.ts";
import {
  type ControlPlane,
  startControlPlane,
  waitUntilSettled,
} from "../harness/control-plane.ts";
import { buildJavaProgram } from "../harness/java-program.ts";
import type { Program, Stage } from "../harness/stage.ts";
import { traefikBinary } from "../registries/registry-failover.ts";
import { outcomeOf } from "./checks.ts";
import { sendTo } from "./http-callers.ts";
import type { Verdict } from "./verdict.ts";

const BUILDS = join(tmpdir(), `weir-callers-${userInfo().uid}`);

/** Longer than any of the clients keeps a list. */
const OBSERVED_MS = 75_000;

const APPLICATION = `require("node:http").createServer((_, response) => response.writeHead(200, { "x-instance": process.argv[2] }).end()).listen(process.argv[1], "127.0.0.1")`;

/** Sends one request to a service. @returns the instance that answered, or the failure */
type Ask = (service: string) => Promise<string>;

export interface RegistryCaller {
  readonly name: string;
  readonly flag: "--consul" | "--eureka" | "--nacos";
  /** Installs the client. @returns a function that starts it for the registry's port */
  install(): Promise<(stage: Stage, port: number) => Promise<Ask>>;
}

export const REGISTRY_CALLERS: readonly RegistryCaller[] = [
  spring("--consul", "org.springframework.cloud", "consul-discovery", "4.3.0"),
  spring("--eureka", "org.springframework.cloud", "netflix-eureka-client", "4.3.0"),
  spring("--nacos", "com.alibaba.cloud", "alibaba-nacos-discovery", "2025.0.0.0"),
  { name: "traefik", flag: "--consul", install: installTraefik },
];

function spring(
  flag: RegistryCaller["flag"],
  group: string,
  starter: string,
  release: string,
): RegistryCaller {
  const name = `spring${flag.slice(1)}`;
  const install: RegistryCaller["install"] = async () => {
    const sources = fileURLToPath(new URL("spring", import.meta.url));
    const properties = { group, release, starter: `spring-cloud-starter-${starter}` };
    const [java = "", ...args] = await buildJavaProgram(sources, BUILDS, "Caller", properties);
    return async (stage, port) => {
      // Nacos clients connect to the configured port plus 1000, and write below the home directory.
      const url = `http://127.0.0.1:${flag === "--nacos" ? port - 1_000 : port}/eureka/`;
      const { child } = stage.spawnCommand(name, [
        java,
        `-Duser.home=${stage.directory}`,
        "-XX:TieredStopAtLevel=1",
        ...args,
        url,
      ]);
      const waiting: ((address: string) => void)[] = [];
      if (child.stdout === null) throw new Error(`${name} has no stdout`);
      createInterface({ input: child.stdout }).on(
        "line",
        (line) => line.startsWith(">") && waiting.shift()?.(line.slice(2)),
      );
      return async (service) => {
        child.stdin?.write(`${service}\n`);
        return ask(await new Promise<string>((resolve) => waiting.push(resolve)), service);
      };
    };
  };
  return { name, flag, install };
}

async function installTraefik(): ReturnType<RegistryCaller["install"]> {
  const binary = await traefikBinary();
  return async (stage, port) => {
    const address = `127.0.0.1:${await freePort()}`;
    const flags = [
      `--entrypoints.web.address=${address}`,
      `--providers.consulcatalog.endpoint.address=127.0.0.1:${port}`,
    ];
    stage.spawnCommand("traefik", [binary, ...flags, "--global.checknewversion=false"]);
    return (service) => ask(address, service);
  };
}

function ask(address: string, host: string): Promise<string> {
  if (address === "") return Promise.resolve("no instance");
  return sendTo(address, host, { path: "/", headers: { host }, body: "order" }).then(
    outcomeOf,
    String,
  );
}

/** Each caller has its own control plane, because a Eureka client delays the drains of all services. */
export async function judgeRegistryCaller(
  stage: Stage,
  caller: RegistryCaller,
  start: Awaited<ReturnType<RegistryCaller["install"]>>,
): Promise<Verdict[]> {
  const { name, flag } = caller;
  const port = await freePort();
  const plane = await startControlPlane(stage, {
    name: `server-${name}`,
    settleAfter: "1s",
    flags: [flag, `127.0.0.1:${port}`],
  });
  await waitUntilSettled(plane);
  const ports = new Map<string, number>();
  const launch = (service: string, id: string) =>
    launchInstance(stage, plane, name, service, id, ports);
  await Promise.all([launch("drained", "a"), launch("drained", "b")]);
  const old = await Promise.all([launch("deployed", "v1-a"), launch("deployed", "v1-b")]);
  const send = await start(stage, port);
  const loadOn = (service: string) =>
    stage.load({ pauseMs: 100 }, () => send(service).catch(String));
  const [drained, deployed] = [loadOn("drained"), loadOn("deployed")];
  await Promise.all([reach(drained, ["a", "b"]), reach(deployed, ["v1-a", "v1-b"])]);
  stage.note(`${name} reaches all instances`);
  const verdict = (setting: string, outcome: Verdict["outcome"], detail: string): Verdict => {
    const description = `${outcome}: ${name}, ${setting}: ${detail.trim()}`;
    stage.note(description);
    return { cell: `${name}, ${setting}`, outcome, description };
  };
  const drain = async (): Promise<Verdict> => {
    const listed = await stage.commandOutput(["endpoints", "drained", "--server", plane.address]);
    const instance =
      new RegExp(`^(\\S+).*:${ports.get("drained-a")}\\b`, "m").exec(listed)?.[1] ?? "";
    const { exit, stdout } = await stage.command([
      "drain",
      "drained",
      instance,
      "--server",
      plane.address,
    ]);
    drained.answers.length = 0;
    await delay(OBSERVED_MS);
    const late = drained.answers.filter((one) => one !== "b").length;
    const outcome = (exit !== 0 && "wrong") || (late > 0 && "false-safe") || "same";
    return verdict(
      "drain",
      outcome,
      `${late} of ${drained.answers.length} later requests missed the other instance. ${stdout}`,
    );
  };
  const deploy = async (): Promise<Verdict> => {
    for (const [at, program] of old.entries()) {
      await launch("deployed", `v2-${at}`);
      program.signal("SIGTERM");
      await program.exited;
    }
    await delay(OBSERVED_MS / 2);
    const lost = deployed.answers.filter((one) => !one.startsWith("v"));
    return verdict(
      "deploy",
      lost.length > 0 ? "wrong" : "same",
      `${lost.length} of ${deployed.answers.length} requests were lost ${lost[0] ?? ""}`,
    );
  };
  return Promise.all([drain(), deploy()]).finally(() => {
    for (const load of [drained, deployed]) void load.stop();
  });
}

/** The drain deadline is the one that the manual asks for with these clients. */
async function launchInstance(
  stage: Stage,
  plane: ControlPlane,
  caller: string,
  service: string,
  id: string,
  ports: Map<string, number>,
): Promise<Program> {
  const [port, listen, admin] = [await freePort(), await freePort(), await freePort()];
  const name = `${caller}-${service}-${id}`;
  ports.set(`${service}-${id}`, port);
  const program = stage.weir(name, [
    ...["agent", "--control-plane", plane.address, "--state-dir", name, "--drain-deadline", "75s"],
    ...["--listen", `127.0.0.1:${listen}`, "--admin", `127.0.0.1:${admin}`],
    ...["--service", service, "--port", String(port), "--id", name],
    ...["--", process.execPath, "-e", APPLICATION, String(port), id],
  ]);
  await waitUntil(
    `${name} serves`,
    async () => (await fetch(`http://127.0.0.1:${admin}/serving`)).ok,
  );
  return program;
}

/** Waits until each instance has answered, and forgets the answers so far. */
async function reach({ answers }: LoadLoop<string>, instances: readonly string[]): Promise<void> {
  await waitUntil(`${instances} answer`, () => instances.every((one) => answers.includes(one)), {
    timeoutMs: 180_000,
  });
  answers.length = 0;
}
