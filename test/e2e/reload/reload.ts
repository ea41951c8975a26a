import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { Random } from "../../../src/shared/core/random.ts";
import { seededRandom } from "../../support/determinism/seeded-random.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { WEIR_BUNDLE_PATH } from "../../support/programs/weir-process.ts";
import { buildRunOutcome, type RunOutcome, type RunScale } from "../harness/scale.ts";
import { type Program, Stage } from "../harness/stage.ts";
import { type ReloadMesh, startReloadMesh } from "./mesh.ts";
import {
  AGENT_ROLES,
  type AgentEnvironment,
  type AgentRole,
  adminAddressOf,
  CALLED_SERVICE_PROTOCOLS,
  INSTANCE_IDS,
  initialSettings,
  mutateSettingsModel,
  OWN_SERVICES,
  type OwnServiceName,
  PORT_COUNT,
  type SettingsModel,
  settingsFileOf,
} from "./model.ts";
import {
  describeAgentState,
  type ExpectedCall,
  expectedCallsOf,
  fetchAdminPageText,
  hostsFileOf,
} from "./observation.ts";
import { RepeatedCall, startNamedServer, type TrafficCounts } from "./traffic.ts";

const RELOADS_PER_ROLE = { full: 40, small: 4 };

/** The pause between the calls of one flow. */
const PAUSE_MS = { full: 40, small: 120 };

/** The leak tolerance: connection pools vary by a few sockets, and the JIT keeps allocating for a while. */
const ALLOWED_GROWTH = { files: 6, heapBytes: 2 * 2 ** 20 };

/** Each check of an agent opens connections, and a comparison opens dozens. */
const POLL_MS = 150;

const HEAP_PROBE = new URL("heap-probe.ts", import.meta.url).href;

interface Results extends TrafficCounts {
  reloads: number;
  invalid: number;
  differences: number;
  fileGrowth: number;
  heapGrowth: number;
}

/**
 * Reloads an agent of each role with seeded random changes, under HTTP, gRPC, WebSocket and TCP load in a strict mesh. Traffic
 * that a change does not touch must continue. After each change, a second agent is started with the same settings in a second
 * mesh, and both must look the same.
 */
export function runReloadScenario(
  { nemesis: { seed, isSmall }, only }: RunScale,
  say: (line: string) => void,
  roles: readonly AgentRole[] = AGENT_ROLES.filter((one) => (only ?? one) === one),
): Promise<RunOutcome> {
  const size = isSmall ? "small" : "full";
  return Stage.run(say, async (stage) => {
    const programs: Record<string, number> = {};
    for (const [name, protocol] of Object.entries(CALLED_SERVICE_PROTOCOLS))
      programs[name] = await startNamedServer(stage, name, protocol);
    for (const name of INSTANCE_IDS.flatMap((id) => [`${id}-0`, `${id}-1`]))
      programs[name] = await startNamedServer(stage, name, "http1");
    const takenPort = await startNamedServer(stage, "stranger", "tcp");
    const [mesh, referenceMesh] = [
      await startReloadMesh(stage, "reloaded", programs),
      await startReloadMesh(stage, "fresh", programs),
    ];
    const results: Results = {
      reloads: 0,
      invalid: 0,
      requests: 0,
      failed: 0,
      cut: 0,
      differences: 0,
      fileGrowth: 0,
      heapGrowth: 0,
      problems: [],
    };
    for (const role of roles) {
      const siteIn = async (
        { controlPlane, token }: ReloadMesh,
        name: string,
      ): Promise<AgentEnvironment> => ({
        ports: await Promise.all(Array.from({ length: PORT_COUNT }, freePort)),
        stateDir: join(stage.directory, name),
        controlPlane,
        join: await token(),
        programs,
        takenPort,
      });
      const subject = { mesh, site: await siteIn(mesh, role) };
      const reference = { mesh: referenceMesh, site: await siteIn(referenceMesh, `fresh-${role}`) };
      const trial = new Trial(stage, role, subject, reference, results, PAUSE_MS[size]);
      await trial.run(
        RELOADS_PER_ROLE[size],
        seededRandom(seed * AGENT_ROLES.length + AGENT_ROLES.indexOf(role)),
      );
    }
    const {
      reloads,
      invalid,
      requests,
      failed,
      cut,
      differences,
      fileGrowth,
      heapGrowth,
      problems,
    } = results;
    const figures = {
      reloads,
      invalid,
      requests,
      failed,
      connections_cut: cut,
      differences,
      fd_growth: fileGrowth,
      heap_growth_kib: Math.round(heapGrowth / 1_024),
    };
    return buildRunOutcome("reload", figures, problems.slice(0, 20));
  });
}

interface Place {
  readonly mesh: ReloadMesh;
  readonly site: AgentEnvironment;
}

/** Runs and checks the reloads of one agent role. */
class Trial {
  readonly #stage: Stage;
  readonly #role: AgentRole;
  readonly #subject: Place;
  readonly #reference: Place;
  readonly #results: Results;
  readonly #pauseMs: number;
  readonly #agent: Program;
  readonly #flows = new Map<string, RepeatedCall>();
  #model: SettingsModel;

  constructor(
    stage: Stage,
    role: AgentRole,
    subject: Place,
    reference: Place,
    results: Results,
    pauseMs: number,
  ) {
    this.#stage = stage;
    this.#role = role;
    this.#subject = subject;
    this.#reference = reference;
    this.#results = results;
    this.#pauseMs = pauseMs;
    this.#model = initialSettings(role);
    this.#agent = stage.spawnCommand(role, [
      process.execPath,
      "--import",
      HEAP_PROBE,
      WEIR_BUNDLE_PATH,
      ...this.#write(this.#model, subject.site),
    ]);
    stage.onClose(() => this.#stopFlows(() => true));
  }

  async run(count: number, random: Random): Promise<void> {
    const first = this.#model;
    await this.#served(first, this.#subject);
    if (first.owners.web)
      this.#stage.note(await this.#subject.mesh.weir("drain", "web", "drained"));
    await this.#startFlows();
    let before = await this.#usage();
    for (let i = 1; i <= count; i++) {
      await this.#change(mutateSettingsModel(this.#role, this.#model, random));
      // The first reloads load and compile code, so the baseline is taken after them.
      if (i !== Math.ceil(count / 2)) continue;
      await this.#change(first, false);
      before = await this.#usage();
    }
    await this.#change(first, false);
    const isLevel = () => this.#openFiles() <= before.files;
    await waitUntil("closed listeners have released their connections", isLevel, {
      timeoutMs: count > 10 ? 10_000 : 2_000,
    }).catch(() => undefined);
    const after = await this.#usage();
    const [files, heap] = [after.files - before.files, after.heap - before.heap];
    this.#stage.note(
      `${this.#role}: ${files} more open files, ${Math.round(heap / 1_024)} KiB more heap`,
    );
    this.#results.fileGrowth = Math.max(this.#results.fileGrowth, files);
    this.#results.heapGrowth = Math.max(this.#results.heapGrowth, heap);
    if (files > ALLOWED_GROWTH.files || heap > ALLOWED_GROWTH.heapBytes)
      this.#results.problems.push(
        `${this.#role} has ${files} more open files and ${heap} more bytes of heap`,
      );
    await this.#stopFlows(() => true);
    this.#agent.signal("SIGTERM");
    const exit = await this.#agent.exited;
    this.#stage.note(`${this.#role} has stopped`);
    if (exit !== 0) this.#results.problems.push(`${this.#role} ended with ${exit}`);
  }

  async #change(wanted: SettingsModel, isCounted = true): Promise<void> {
    const former = this.#model;
    const model = wanted.fault ? former : wanted;
    const kept = new Set(this.#flowNames(model));
    await this.#stopFlows((name) => !kept.has(name));
    const [registrations, calls] = [await this.#registrations(), await this.#countedCalls()];
    this.#write(wanted, this.#subject.site);
    const said = await this.#signal("SIGHUP", /SIGHUP: .*/);
    this.#model = model;
    if (isCounted) this.#results.reloads++;
    if (wanted.fault) this.#results.invalid++;
    this.#stage.note(
      `${this.#role}${wanted.fault ? ` (${wanted.fault})` : ""}: ${said.slice(0, 150)}`,
    );
    const differences = await this.#differencesFromFreshStart();
    if (
      said.includes("not reloaded") !== (wanted.fault !== undefined) ||
      said.includes("until a restart")
    )
      differences.push(said);
    const now = await this.#registrations();
    for (const [instance, registration] of registrations)
      if ((now.get(instance) ?? registration) !== registration)
        differences.push(`${instance} was ${registration}, and is ${now.get(instance)}`);
    if ((await this.#countedCalls()) < calls) differences.push("a counter decreased");
    if (differences.length > 0) {
      this.#results.differences++;
      this.#results.problems.push(
        `${this.#role}, reload ${this.#results.reloads}: ${differences.join("; ")}`,
      );
    }
    await this.#startFlows();
  }

  async #differencesFromFreshStart(): Promise<string[]> {
    const [role, model, { site }] = [this.#role, this.#model, this.#reference];
    for (const owner of OWN_SERVICES) rmSync(hostsFileOf(role, owner, site), { force: true });
    const fresh = this.#stage.weir(`fresh-${role}`, this.#write(model, site));
    await this.#served(model, this.#reference);
    let differences = ["nothing could be observed"];
    const look = ({ mesh, site: own }: Place) => describeAgentState(role, model, own, mesh.listed);
    await waitUntil(
      "both agents look the same",
      async () => {
        const [reloaded, expected] = await Promise.all([
          look(this.#subject),
          look(this.#reference),
        ]);
        differences = [
          ...reloaded.filter((line) => !expected.includes(line)).map((line) => `reloaded: ${line}`),
          ...expected.filter((line) => !reloaded.includes(line)).map((line) => `fresh: ${line}`),
        ];
        return isDeepStrictEqual(reloaded, expected);
      },
      { timeoutMs: 15_000, intervalMs: POLL_MS },
    ).catch(({ cause }) => differences.push(`last error: ${cause}`));
    fresh.signal("SIGTERM");
    await fresh.exited;
    return differences;
  }

  /** Returns the calls that must succeed: outbound calls through the agent, and inbound calls to its instances. */
  #expectations(model: SettingsModel): ExpectedCall[] {
    const { site, mesh } = this.#subject;
    const inbound = ownersWithInstances(model).map((owner) => ({
      name: `requests to ${owner}`,
      call: () =>
        ({
          protocol: "http1",
          host: "127.0.0.1",
          port: mesh.frontPort,
          authority: `${owner}.weir`,
        }) as const,
      answer: /^(base|canary|blue)-\d for /,
    }));
    return [...expectedCallsOf(this.#role, model, site), ...inbound];
  }

  #flowNames(model: SettingsModel): string[] {
    const pinned = ownersWithInstances(model).flatMap((owner) =>
      Object.keys(model.owners[owner]?.instances ?? {}).map(
        (id) => `WebSocket to ${placeOf(model, owner, id)}`,
      ),
    );
    return [...this.#expectations(model).map(({ name }) => name), ...pinned];
  }

  async #startFlows(): Promise<void> {
    const [model, results] = [this.#model, this.#results];
    for (const { name, call, answer } of this.#expectations(model))
      if (!this.#flows.has(name))
        this.#flows.set(
          name,
          new RepeatedCall(`${this.#role}, ${name}`, call(), answer, results, this.#pauseMs),
        );
    // The balancer picks an instance per connection, so name the flow after the instance that responds first.
    for (const owner of ownersWithInstances(model)) {
      const call = {
        protocol: "websocket",
        host: "127.0.0.1",
        port: this.#subject.mesh.frontPort,
        authority: `${owner}.weir`,
      } as const;
      const flow = new RepeatedCall(
        `${this.#role}, WebSocket to ${owner}`,
        call,
        /^(base|canary|blue)-\d$/,
        results,
        this.#pauseMs,
      );
      const name = `WebSocket to ${placeOf(model, owner, (await flow.first).slice(0, -2))}`;
      if (this.#flows.has(name)) await flow.stop();
      else this.#flows.set(name, flow);
    }
    await Promise.all(Array.from(this.#flows.values(), ({ first }) => first));
  }

  async #stopFlows(isTouched: (name: string) => boolean): Promise<void> {
    const touched = [...this.#flows].filter(([name]) => isTouched(name));
    for (const [name] of touched) this.#flows.delete(name);
    await Promise.all(touched.map(([, flow]) => flow.stop()));
  }

  /** Returns each instance's registration id and state, keyed by the settings whose change allows a new registration. */
  async #registrations(): Promise<Map<string, string>> {
    const listed = ownersWithInstances(this.#model).map(async (owner) =>
      (await this.#subject.mesh.listed(owner)).map(
        ({ id, registrationId, state }) =>
          [placeOf(this.#model, owner, id), `${registrationId} ${state}`] as const,
      ),
    );
    return new Map((await Promise.all(listed)).flat());
  }

  async #countedCalls(): Promise<number> {
    const metrics = await fetchAdminPageText(
      adminAddressOf(this.#model, this.#subject.site),
      "/metrics",
    );
    const ofWeb = metrics
      .split("\n")
      .filter((line) => /^weir_agent_outcomes_total\{(program="default\/web",)?service/.test(line));
    return ofWeb.reduce((sum, line) => sum + Number(line.split(" ").at(-1)), 0);
  }

  async #usage(): Promise<{ files: number; heap: number }> {
    const heap = Number((await this.#signal("SIGURG", /heap in use: \d+/)).split(" ").at(-1));
    return { files: this.#openFiles(), heap };
  }

  #openFiles(): number {
    return readdirSync(`/proc/${this.#agent.pid}/fd`).length;
  }

  /** Sends a signal to the agent. @returns the first new log text that matches `reaction` */
  #signal(signal: NodeJS.Signals, reaction: RegExp): Promise<string> {
    const log = () => readFileSync(this.#agent.logPath, "utf8");
    const { length } = log();
    this.#agent.signal(signal);
    return waitUntil(
      `the agent reacts to ${signal}`,
      () => reaction.exec(log().slice(length))?.[0],
    );
  }

  #served(model: SettingsModel, { site }: Place): Promise<boolean> {
    return waitUntil(
      `the ${this.#role} serves`,
      async () =>
        (await fetchAdminPageText(adminAddressOf(model, site), "/serving")) === "serving\n",
      { intervalMs: POLL_MS },
    );
  }

  /** Writes the settings file. @returns the arguments that start an agent with it */
  #write(model: SettingsModel, site: AgentEnvironment): string[] {
    const file = `${site.stateDir}.json`;
    writeFileSync(file, JSON.stringify(settingsFileOf(this.#role, model, site)));
    return [this.#role === "gateway" ? "gateway" : "agent", "--config", file];
  }
}

function ownersWithInstances({ owners }: SettingsModel): OwnServiceName[] {
  return OWN_SERVICES.filter((owner) => owners[owner]?.instances["base"]);
}

function placeOf({ owners }: SettingsModel, owner: OwnServiceName, id: string): string {
  const instance = owners[owner]?.instances[id];
  return `${owner}/${id} at program ${instance?.program}${instance?.hasFixedInbound ? " with a fixed port" : ""}`;
}
