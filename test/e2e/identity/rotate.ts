/** `npm run e2e -- rotate`: enables strict mutual TLS in a running mesh, and then rotates every certificate. */

import { X509Certificate } from "node:crypto";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { certificatesIn } from "../../../src/identity/tls/keys.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { type AgentProcess, startAgent } from "../harness/agents.ts";
import { type Cluster, startCluster, waitUntilAllSettled } from "../harness/cluster.ts";
import { PROTOCOLS, startWordServer } from "../harness/protocols.ts";
import { buildRunOutcome, type RunOutcome, type RunScale } from "../harness/scale.ts";
import { type Program, Stage } from "../harness/stage.ts";
import { ECHO_SERVICE_PROTOCOLS, ProtocolLoad } from "./protocol-load.ts";

/** Certificate lifetimes in seconds. Short enough to observe automatic leaf renewal and root retirement. */
const LIFE = { full: 30, small: 16 };
/** The pause between one caller's requests in each of the five protocols. */
const PAUSES_MS = {
  full: { allowed: 10, forbidden: 100 },
  small: { allowed: 100, forbidden: 200 },
};

const STEP_MS = 120_000;
const FORBIDDEN = "mallory";
const NAMES = Object.keys(ECHO_SERVICE_PROTOCOLS);

export function runRotateScenario(
  scale: RunScale,
  say: (line: string) => void,
): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const size = scale.isSmall ? "small" : "full";
    const cluster = await startCluster(stage, { settleAfter: "1s" });
    await waitUntilAllSettled(cluster.replicas);
    const mesh = new Mesh(stage, cluster);
    const first = await mesh.caller("web-plain");
    const servers = [await mesh.server("a"), await mesh.server("b")];
    await mesh.serving(2);
    const loads = [new ProtocolLoad("web", first, PAUSES_MS[size].allowed)];
    stage.onClose(() => Promise.all(loads.map((load) => load.stop())));

    await mesh.initialise(LIFE[size]);
    // Mixes agents with and without an identity, both as callers and as servers.
    await servers[0]?.rejoin();
    const web = await mesh.caller("web", "web");
    loads.push(new ProtocolLoad("web", web, PAUSES_MS[size].allowed));
    await servers[1]?.rejoin();
    const held = await mesh.heldByPlaintextCaller();
    await loads[0]?.stop();
    await stopped(first.agent.program());
    const forbidden = await mesh.turnStrict(PAUSES_MS[size].forbidden);
    stage.onClose(() => Promise.all(forbidden.map((load) => load.stop())));

    const members = ["a", "b", "web"];
    await mesh.replaced("leaves", members, 0);
    await mesh.weir("ca", "rotate", "--issuers");
    await mesh.replaced("issuers", members, 1);
    await mesh.replaceRoot(members);
    await mesh.replaced("leaves, without that replica,", members, 0);
    await Promise.all([...loads, ...forbidden].map((load) => load.stop()));
    return verdict(loads, forbidden, mesh.wronglySeen, held);
  });
}

function verdict(
  loads: ProtocolLoad[],
  forbidden: ProtocolLoad[],
  seen: number,
  held: string[],
): RunOutcome {
  const failures = loads.flatMap(({ others }) => others);
  const sum = (all: ProtocolLoad[]) => all.reduce((count, load) => count + load.echoed.length, 0);
  const figures = {
    requests: sum(loads) + failures.length,
    failed: failures.length,
    wrongly_allowed: Math.max(seen, sum(forbidden)),
    refused: forbidden.flatMap(({ others }) => others).length,
  };
  const unused = PROTOCOLS.filter((one) => loads.some(({ echoed }) => !echoed.includes(one)));
  return buildRunOutcome("rotate", figures, [
    ...failures.slice(0, 10),
    ...held,
    ...unused.map((protocol) => `no request of ${protocol} was answered`),
    ...(figures.wrongly_allowed > 0 ? ["a forbidden caller got through"] : []),
    ...(forbidden.some(({ others }) => others.length < 50)
      ? ["a forbidden caller hardly tried"]
      : []),
  ]);
}

async function stopped(program: Program): Promise<void> {
  program.signal("SIGTERM");
  await program.exited;
}

/** Performs an operator's steps to secure the mesh and rotate its certificates. */
class Mesh {
  /** The number of messages from forbidden callers that reached a server. */
  wronglySeen = 0;
  readonly #stage: Stage;
  readonly #cluster: Cluster;

  constructor(stage: Stage, cluster: Cluster) {
    this.#stage = stage;
    this.#cluster = cluster;
  }

  async weir(...args: string[]): Promise<string> {
    const { exit, stdout, stderr } = await this.#command(args);
    if (exit !== 0) throw new Error(`weir ${args.join(" ")}: ${stderr}`);
    return stdout.trim();
  }

  /** Starts a calling agent. @param service the identity that the agent joins with. Default: no identity */
  async caller(id: string, service?: string) {
    const tcpPort = await freePort();
    const agent = await this.#agent(id, {
      subscribe: NAMES,
      tcp: [{ listen: `127.0.0.1:${tcpPort}`, service: "bytes" }],
      ...(service && { join: await this.weir("token", "create", "--service", service) }),
    });
    return { agent, tcpPort, port: Number(new URL(agent.origin).port) };
  }

  /** Starts an agent with one instance of each service. */
  async server(id: string) {
    const echo = (word: string): string => {
      if (word.includes(FORBIDDEN)) this.wronglySeen++;
      return word;
    };
    const instances = await Promise.all(
      Object.entries(ECHO_SERVICE_PROTOCOLS).map(async ([service, protocol]) => ({
        service,
        id,
        defaults: { protocol },
        probe: { tcp: true, interval: "500ms", rise: 1 },
        ports: [
          { name: "main", port: await startWordServer(this.#stage, protocol, echo), protocol },
        ],
      })),
    );
    const plain = await this.#agent(id, { instances });
    const rejoin = async () => {
      const token = await this.weir(
        "token",
        "create",
        ...NAMES.flatMap((name) => ["--service", name]),
      );
      await stopped(plain.program());
      await this.#agent(id, { instances, join: token });
      await this.serving(2);
      this.#stage.note(`agent ${id} has joined`);
    };
    return { rejoin };
  }

  async serving(count: number): Promise<void> {
    for (const name of NAMES) await this.weir("endpoints", name, "--wait", String(count));
  }

  async initialise(lifeSeconds: number): Promise<void> {
    const init = ["init", "--state-dir", "replica-1", "--permissive"];
    await this.#stage.commandOutput([...init, "--certificate-ttl", `${lifeSeconds}s`]);
    for (const [index, replica] of this.#cluster.replicas.entries()) {
      const token =
        index === 0 ? [] : ["--join", await this.weir("token", "create", "--role", "replica")];
      await stopped(replica.program());
      await replica.restart(token);
      await waitUntilAllSettled([replica]);
      this.#stage.note(`${replica.id} has the CA`);
    }
  }

  /** Checks that `weir security strict` lists the plaintext caller and stays permissive. @returns any failure */
  async heldByPlaintextCaller(): Promise<string[]> {
    const { exit, stdout } = await this.#command(["security", "strict"]);
    const isHeld =
      exit === 1 && stdout.includes("default/pages") && stdout.includes("is permissive");
    return isHeld ? [] : [`strict did not list the plaintext caller: ${stdout}`];
  }

  /** Applies access rules and strict mode. @returns the loads of a denied caller and of a caller without an identity */
  async turnStrict(pauseMs: number): Promise<ProtocolLoad[]> {
    const rules = NAMES.map(
      (name) => `kind: Access\nname: ${name}\nspec: {allow: [{callers: [web]}]}\n`,
    );
    await writeFile(join(this.#stage.directory, "access.yaml"), rules.join("---\n"));
    const callers = [await this.caller(FORBIDDEN, FORBIDDEN), await this.caller("stranger")];
    // Use a short deadline and retry, because the operator's certificate would expire during a long call.
    const apply = () => this.weir("apply", "-f", "access.yaml", "--deadline", "4s");
    await waitUntil("all agents have the rules", apply, { timeoutMs: STEP_MS });
    await this.weir("security", "strict", "--force");
    this.#stage.note("strict, with access rules");
    return callers.map((at) => new ProtocolLoad(FORBIDDEN, at, pauseMs));
  }

  /** Waits until the certificate at `depth` in every member's chain has been replaced. */
  async replaced(what: string, members: readonly string[], depth: number): Promise<void> {
    const serial = async (id: string) =>
      certificatesIn(await this.#file(id, "cert.pem"))[depth]?.serialNumber;
    await Promise.all(
      members.map(async (id) => {
        const former = await serial(id);
        await waitUntil(`${id} has new ${what}`, async () => (await serial(id)) !== former, {
          timeoutMs: STEP_MS,
        });
      }),
    );
    this.#stage.note(`${what} are replaced`);
  }

  /** Rotates the root CA, and kills the replica that created the root during the rotation. */
  async replaceRoot(members: readonly string[]): Promise<void> {
    const former = new X509Certificate(await this.#file("web", "ca.pem")).toString();
    await this.weir("ca", "rotate");
    await sleep(500);
    await this.#cluster.replicas[0]?.kill();
    this.#stage.note("the root is rotating, and replica-1 is killed");
    for (const id of members) {
      const isOver = async () => !(await this.#file(id, "ca.pem")).includes(former);
      await waitUntil(`${id} trusts only the new root`, isOver, { timeoutMs: STEP_MS });
    }
    this.#stage.note("the former root is not trusted any more");
  }

  #file(id: string, name: string): Promise<string> {
    return readFile(join(this.#stage.directory, id, "identity", name), "utf8");
  }

  #command(args: string[]) {
    return this.#stage.command([...args, "--server", this.#cluster.addresses.join(",")]);
  }

  #agent(id: string, config: Record<string, unknown>): Promise<AgentProcess> {
    const { addresses } = this.#cluster;
    const all = { controlPlane: addresses, ...config };
    return startAgent(this.#stage, { id, controlPlane: addresses[0] ?? "", config: all });
  }
}
