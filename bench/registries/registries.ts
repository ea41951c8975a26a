/** Compares Weir with the registries whose clients it serves; see README.md. */
import { execFile } from "node:child_process";
import { rmSync } from "node:fs";
import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { buildJavaProgram } from "../../test/e2e/harness/java-program.ts";
import { freePort } from "../../test/support/harness/free-port.ts";
import { builtPackage } from "../built-package.ts";
import { median, round } from "../median.ts";
import { cpuMs, pathOf, residentBytes, type Server, startProgram } from "../processes.ts";
import type { BenchResult } from "../result.ts";
import { consulBlocking } from "./consul-blocking.ts";

/** The calls that `requests.lua` implements. Registrations come first, because the other calls need registered instances. */
const CALLS = ["register", "heartbeat", "full_fetch"] as const;

type Call = (typeof CALLS)[number];

const ROUND_SECONDS = 1;

/** Both servers use a JIT compiler. Before it has finished, a request costs up to five times as much in Java, and twice in Node. */
const WARM_UP_REQUESTS = 150_000;

const WARM_UP_SECONDS = 5;

/** The warm-up limit for each server and call, unless `--long` is set. On two cores, Eureka needs about twice as long. */
const MAX_WARM_UP_SECONDS = 20;

const MIB = 1_024 ** 2;

export interface RegistriesOptions {
  readonly rounds: number;
  /** Only the parts whose name contains this: eureka, consul_blocking. */
  readonly only: string;
  /** Warms the servers up for as long as they need. */
  readonly long: boolean;
  readonly say: (line: string) => void;
}

interface Cost {
  readonly requests: number;
  readonly perSecond: number;
  readonly cpuUs: number;
}

export async function registries(options: RegistriesOptions): Promise<BenchResult> {
  const { rounds, only, say } = options;
  const eureka = "eureka".includes(only) ? await compareEureka(options) : undefined;
  const consul = "consul_blocking".includes(only) ? await consulBlocking(rounds, say) : {};
  return { figures: { ...eureka?.figures, ...consul }, peers: { ...eureka?.peers } };
}

async function compareEureka(options: RegistriesOptions): Promise<BenchResult> {
  const { rounds, say } = options;
  say("starting Weir and Eureka; the first run builds Eureka with Maven");
  const weir = await startWeir();
  const eureka = await startEureka();
  const figures: Record<string, number> = {};
  const peers: Record<string, number> = {};
  for (const call of CALLS) {
    await warmUp("weir", weir, call, options);
    await warmUp("eureka", eureka, call, options);
    const costs: { readonly weir: Cost; readonly eureka: Cost }[] = [];
    for (let number = 1; number <= rounds; number++) {
      const cost = {
        weir: await load(weir, call, ROUND_SECONDS),
        eureka: await load(eureka, call, ROUND_SECONDS),
      };
      say(`${call} ${number}: ${JSON.stringify(cost)}`);
      costs.push(cost);
    }
    const of = (name: "weir" | "eureka", field: keyof Cost): number =>
      median(costs.map((cost) => cost[name][field]));
    figures[`ratio_${call}_eureka`] = round(of("weir", "perSecond") / of("eureka", "perSecond"));
    figures[`cpu_us_per_${call}`] = Math.round(of("weir", "cpuUs"));
    peers[`eureka_cpu_us_per_${call}`] = Math.round(of("eureka", "cpuUs"));
  }
  const bytes = { weir: residentBytes(weir.pid), eureka: residentBytes(eureka.pid) };
  figures["ratio_rss_eureka"] = round(bytes.weir / bytes.eureka);
  figures["rss_mb"] = Math.round(bytes.weir / MIB);
  peers["eureka_rss_mb"] = Math.round(bytes.eureka / MIB);
  await Promise.all([weir.stop(), eureka.stop()]);
  return { figures, peers };
}

/** Starts the built package instead of the sources, because the benchmark compares memory use. */
async function startWeir(): Promise<Server> {
  const [listen, admin, address] = [await free(), await free(), await free()];
  const flags = ["--listen", listen, "--admin", admin, "--eureka", address, "--settle-after", "0s"];
  flags.push("--state-dir", "none");
  const folder = builtPackage();
  const program = [process.execPath, join(folder, "dist/apps/cli/main.js"), "server", ...flags];
  const server = await startProgram("weir", program, address, () => isUp(address));
  const stop = async (): Promise<void> => {
    await server.stop();
    rmSync(folder, { recursive: true, force: true });
  };
  return { ...server, stop };
}

/** Starts the Eureka server of Spring Cloud Netflix with its default settings. */
async function startEureka(): Promise<Server> {
  const builds = join(tmpdir(), `weir-eureka-${userInfo().uid}`);
  const program = await buildJavaProgram(pathOf("registries/eureka-server"), builds, "Server");
  const address = await free();
  const port = address.split(":")[1] ?? "";
  return startProgram("Eureka", [...program, port], address, () => isUp(address));
}

async function free(): Promise<string> {
  return `127.0.0.1:${await freePort()}`;
}

async function isUp(address: string): Promise<boolean> {
  return (await fetch(`http://${address}/eureka/apps`)).ok;
}

/** The warm-up of the `register` call also registers every instance. */
async function warmUp(
  name: string,
  server: Server,
  call: Call,
  { long, say }: RegistriesOptions,
): Promise<void> {
  let done = 0;
  for (let seconds = 0; done < WARM_UP_REQUESTS; seconds += WARM_UP_SECONDS) {
    if (!long && seconds >= MAX_WARM_UP_SECONDS) {
      say(`${call}: ${name} is not fully warm and may read too slow; --long waits for it`);
      return;
    }
    done += (await load(server, call, WARM_UP_SECONDS)).requests;
    say(`${call} warm-up of ${name}: ${done} of ${WARM_UP_REQUESTS} requests`);
  }
}

/** One round of requests. @throws Error when one failed */
async function load(server: Server, call: Call, seconds: number): Promise<Cost> {
  const before = cpuMs(server.pid);
  const args = ["-t1", "-c16", `-d${seconds}s`];
  const script = [
    "-s",
    pathOf("registries/eureka-server/requests.lua"),
    `http://${server.address}`,
  ];
  const { stdout } = await promisify(execFile)("wrk", [...args, ...script, "--", call]);
  const spentMs = cpuMs(server.pid) - before;
  if (/Non-2xx|Socket errors/.test(stdout)) throw new Error(`requests failed:\n${stdout}`);
  const requests = Number(/(\d+) requests in/.exec(stdout)?.[1]);
  const perSecond = Number(/Requests\/sec:\s+([\d.]+)/.exec(stdout)?.[1]);
  return { requests, perSecond, cpuUs: (spentMs / requests) * 1_000 };
}
