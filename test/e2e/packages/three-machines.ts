/** `npm run e2e -- three-machines`: a packaged cluster grows from one replica to three, and loses each machine, under load. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { buildRunOutcome, type RunOutcome } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";
import { type PackagedMachine, packagedMachines } from "./machines.ts";

/** A generous timeout that only detects hangs. */
const LIMIT_MS = 150_000;

const MAX_COMMANDS = 5;
const REQUEST_PAUSE_MS = 50;

/** The machines: three replicas, a replacement replica, and `app` for the application and the operator. */
const NAMES = ["a", "b", "c", "d", "app"] as const;

class Site {
  readonly machines: Record<(typeof NAMES)[number], PackagedMachine>;
  /** The Routes whose change was confirmed. */
  readonly confirmed: string[] = [];
  readonly figures = { commands: 0, requests: 0, failed: 0 };
  readonly stage: Stage;
  replicas: PackagedMachine[];
  isOver = false;
  #routeCount = 0;

  constructor(stage: Stage) {
    this.stage = stage;
    this.machines = packagedMachines(stage, NAMES);
    this.replicas = [this.machines.a];
  }

  /** Runs a command as the operator against the running replicas, and retries until its output matches `wanted`. */
  ask(args: readonly string[], wanted = /^/): Promise<string> {
    const { a, app } = this.machines;
    const identity = `--identity=${a.home}/.weir/identity`;
    return waitUntil(
      `weir ${args.join(" ")}`,
      async () => {
        const servers = `--server=${this.replicas.map(({ machine }) => `${machine.ip}:7400`)}`;
        await delay(500);
        const output = await app.run("weir", ...args, identity, servers);
        if (!wanted.test(output)) throw new Error(output);
        return output;
      },
      { timeoutMs: LIMIT_MS },
    );
  }

  async redundant(): Promise<void> {
    await this.ask(["members"], /any one machine: yes/);
    this.stage.note("the cluster would survive a loss");
  }

  async apply(name = `r${++this.#routeCount}`, rule: object = { timeout: "1s" }): Promise<void> {
    const path = join(this.machines.app.home, `${name}.yaml`);
    writeFileSync(path, JSON.stringify({ kind: "Route", name, spec: { rules: [rule] } }, null, 2));
    await this.ask(["apply", "-f", path]);
    this.confirmed.push(name);
  }

  serve(machine: PackagedMachine, ...args: string[]) {
    return machine.start(machine.name, "weir", "server", ...args);
  }

  async request(): Promise<boolean> {
    const signal = AbortSignal.timeout(20_000);
    const response = await fetch(`http://${this.machines.app.machine.ip}:8000/`, { signal });
    await response.arrayBuffer();
    return response.ok;
  }

  async load(): Promise<void> {
    for (; !this.isOver; await delay(REQUEST_PAUSE_MS)) {
      this.figures.requests++;
      if (!(await this.request().catch(() => false))) this.figures.failed++;
    }
  }

  async change(): Promise<void> {
    for (; !this.isOver; await delay(2_000)) await this.apply();
  }
}

export function runThreeMachines(say: (line: string) => void): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const site = new Site(stage);
    const { a } = site.machines;
    const init = await a.run("weir", "init", "--cluster", "--certificate-ttl=2m");
    site.serve(a);
    site.figures.commands += 2;
    await startApplication(site);
    const work = Promise.all([site.load(), site.change()]);
    const steps = async (): Promise<void> => {
      await grow(site, /weir-join-\S+/.exec(init)?.[0] ?? "");
      await loseEach(site);
      await renew(site);
    };
    await Promise.all([work, steps().finally(() => Object.assign(site, { isOver: true }))]);
    const lost = new Set<string>();
    for (const replica of [...site.replicas]) {
      site.replicas = [replica];
      const names = (await site.ask(["get", "-o", "json"])).match(/(?<="name": ?")\w+/g);
      for (const name of site.confirmed) if (!names?.includes(name)) lost.add(name);
    }
    const { commands, failed } = site.figures;
    return buildRunOutcome(
      "three-machines",
      { ...site.figures, lost: lost.size, changes: site.confirmed.length },
      [
        ...(failed > 0 ? [`${failed} requests failed`] : []),
        ...(lost.size > 0 ? [`the Routes ${[...lost]} were lost`] : []),
        ...(commands > MAX_COMMANDS ? [`it took ${commands} commands`] : []),
      ],
    );
  });
}

async function startApplication(site: Site): Promise<void> {
  const { app } = site.machines;
  await site.apply("edge", { backends: [{ service: "web" }] });
  const token = await site.ask(["token", "create", "--service=web", "--uses=2"]);
  for (const port of ["8081", "8082"]) {
    const agent = ["--join", token, `--state-dir=web-${port}`, "--service=web", "--port", port];
    app.start(`web-${port}`, "weir", "agent", ...agent, "--", "python3", "-m", "http.server", port);
  }
  const edge = [
    "--join",
    await site.ask(["token", "create", "--service=edge"]),
    "--state-dir=edge",
  ];
  app.start("gateway", "weir", "gateway", ...edge, "--route=edge", "--http=0.0.0.0:8000");
  await waitUntil("the gateway serves", () => delay(500).then(() => site.request()), {
    timeoutMs: LIMIT_MS,
  });
  site.stage.note("one replica serves the application");
}

async function grow(site: Site, token: string): Promise<void> {
  const { a, b, c } = site.machines;
  for (const machine of [b, c]) site.serve(machine, "--join", token);
  site.figures.commands += 2;
  const log = join(site.stage.directory, "a.log");
  await waitUntil(
    "the move begins",
    () => readFileSync(log, "utf8").includes("changes wait while the data moves"),
    { timeoutMs: LIMIT_MS },
  );
  const repair = a.lose();
  if (readFileSync(log, "utf8").includes("is at three NATS servers"))
    throw new Error("the move ended before its replica was killed; run again");
  site.stage.note("a is killed in the move");
  await delay(3_000);
  repair();
  site.serve(a);
  site.replicas = [a, b, c];
  await site.redundant();
}

async function loseEach(site: Site): Promise<void> {
  const { a, b, c, d } = site.machines;
  for (const machine of [b, c, a]) {
    const repair = machine.lose();
    site.replicas = site.replicas.filter((one) => one !== machine);
    await site.ask(["members"], new RegExp(`no: replica ${machine.name} is unreachable`));
    await site.apply();
    site.stage.note(`${machine.name} is lost, and a change is confirmed`);
    if (machine === a) {
      await site.ask(["token", "revoke", "replica/a"]);
      site.serve(d, "--join", await site.ask(["token", "create", "--role=replica"]));
    } else {
      repair();
      site.serve(machine);
    }
    site.replicas.push(machine === a ? d : machine);
    await site.redundant();
  }
  // Lose `b` too. A confirmed change then proves that the replacement machine is part of the quorum.
  b.lose();
  site.replicas = [c, d];
  await site.apply();
  site.stage.note("b is lost beside the replaced a, and a change is confirmed");
}

async function renew(site: Site): Promise<void> {
  const path = join(site.machines.app.home, "edge/identity/cert.pem");
  const former = readFileSync(path, "utf8");
  await site.ask(["ca", "rotate"]);
  await waitUntil("the gateway renews", () => readFileSync(path, "utf8") !== former, {
    timeoutMs: LIMIT_MS,
  });
  await site.apply();
  site.stage.note("the CA is rotated, and certificates are renewed");
}
