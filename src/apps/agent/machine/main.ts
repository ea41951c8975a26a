/** The agent of a machine: an agent for each entry of `programs`, all in this process. See docs/internals/adr/0016-programs-in-one-process.md. */
import { END_ADVICE } from "../../../client/local-registration.ts";
import { planReload, type Reloaded } from "../../../config/reload.ts";
import { MeshError } from "../../../core/model/mesh-error.ts";
import type { ServiceKey } from "../../../core/model/names.ts";
import { isTransient } from "../../../core/model/transient-error.ts";
import { startAdmin } from "../../../io/http/admin-listener.ts";
import { type JoinedIdentity, joinedIdentity } from "../../../io/joined-identity.ts";
import { CAN_SHARE_PORTS } from "../../../io/listener/bound-port.ts";
import { listen } from "../../../io/listener/listen.ts";
import { openListenerSecurity } from "../../../io/listener-security.ts";
import { reserveOpenFiles } from "../../../io/open-files.ts";
import { limitHeapGrowth, releaseStartMemory } from "../../../io/release-memory.ts";
import { systemClock as clock } from "../../../io/system-clock.ts";
import type { Log } from "../../../ports/log.ts";
import { refuseOtherForm } from "../application/reload-plan.ts";
import type { AgentConfig, ProgramConfig } from "../config.ts";
import { settingsForCommand } from "../config.ts";
import { agentLog, JOIN_PATIENCE_MS, type Membership, runAgent } from "../main.ts";
import { changePrograms, refuseHeldPorts } from "./change-programs.ts";
import { fixedAddresses, holds } from "./config.ts";
import { machinePages, programView } from "./pages.ts";
import { Program } from "./program.ts";
import { serviceIdentity } from "./service-identity.ts";

/** Read once, by the machine alone. */
const FIXED: readonly string[] = ["admin", "join", "joinPin", "identity"];

/** Read once by the machine, and also by each program, which must not differ from it. */
const FIXED_FOR_ALL: readonly string[] = [
  "controlPlane",
  "stateDir",
  "tls",
  "tokenFile",
  "insecure",
  "logFormat",
];

export interface RunningMachine {
  readonly adminAddress: string;
  readonly isTls: boolean;
  programs(): ReturnType<typeof programView>[];
  /** One call at a time. Resolves when removed programs have drained. */
  reload(read: () => AgentConfig): Promise<Reloaded>;
  stop(): Promise<void>;
}

/** @throws MeshError when the admin port or the machine's identity cannot be opened, or no program can start. */
export async function runMachine(
  first: AgentConfig,
  version: string,
  movable: ReadonlySet<string> = new Set(),
  signal?: AbortSignal,
): Promise<RunningMachine> {
  const log = agentLog(first);
  const unused = settingsForCommand(first);
  if (unused.length > 0) log.warn({ unused }, "these settings apply only to a command");
  let [sources, isFileInForce] = [first.sources, true];
  const programs = new Map<ServiceKey, Program>();
  const all = (): Program[] => [...programs.values()];
  const security = openListenerSecurity(first, clock, log);
  const closers: (() => unknown)[] = [security.stop];
  const stopping = new Set<Promise<void>>();
  const stop = async (): Promise<void> => {
    // A program's last requests may go to another one.
    await Promise.all(all().map((one) => one.leave()));
    await Promise.all(all().map((one) => one.stop()));
    await Promise.all(stopping);
    for (const close of closers.splice(0).reverse()) await close();
  };
  try {
    const shared = await joinedIdentity(first, log, JOIN_PATIENCE_MS, signal);
    if (shared) closers.push(shared.stop);
    const newProgram = programMaker({ version, log, shared, all, stopping });
    for (const one of first.programs ?? []) programs.set(one.program, newProgram(one));
    const pages = machinePages({
      version,
      config: () => sources,
      programs: all,
      isFileInForce: () => isFileInForce,
    });
    const options = { takeOver: first.takeOver, mayMove: movable.has("admin"), security };
    const admin = await startAdmin(first.admin, pages, options);
    closers.push(admin.stop);
    await startAll(all());
    releaseStartMemory();
    limitHeapGrowth();
    reserveOpenFiles(log);
    return {
      adminAddress: admin.address,
      isTls: security.certificates !== undefined,
      programs: () => all().map(programView),
      stop,
      async reload(read) {
        isFileInForce = false;
        const wanted = read();
        refuseOtherForm(first, wanted);
        security.reload();
        const fixed = fixedChanges(first, wanted);
        if (fixed.some((name) => FIXED_FOR_ALL.includes(name)))
          return { applied: [], needRestart: [...fixed, "programs"] };
        isFileInForce = fixed.length === 0;
        const before = sources.filter(({ name }) => FIXED.includes(name));
        sources = wanted.sources.map((one) => before.find(({ name }) => name === one.name) ?? one);
        return {
          ...(await changePrograms(programs, wanted.programs ?? [], newProgram)),
          needRestart: fixed,
        };
      },
    };
  } catch (error) {
    await stop();
    throw error;
  }
}

function fixedChanges(running: AgentConfig, wanted: AgentConfig): string[] {
  // Addresses that a token gave are kept with its identity.
  const isFound = running.isControlPlaneDefault && wanted.isControlPlaneDefault;
  return planReload(running, wanted, isFound ? ["controlPlane"] : []).needRestart.filter((name) =>
    [...FIXED, ...FIXED_FOR_ALL].includes(name),
  );
}

/** @throws MeshError when every start fails for a lasting cause */
async function startAll(programs: readonly Program[]): Promise<void> {
  await Promise.allSettled(programs.map((one) => one.apply(one.config)));
  const hasHope = ({ agent, problem }: Program): boolean =>
    agent !== undefined || (problem instanceof MeshError && isTransient(problem));
  if (programs[0] !== undefined && !programs.some(hasHope)) throw programs[0].problem;
}

interface Machine {
  readonly version: string;
  readonly log: Log;
  readonly shared: JoinedIdentity | undefined;
  readonly all: () => readonly Program[];
  /** Former agents whose connections are still open. */
  readonly stopping: Set<Promise<void>>;
}

function programMaker({ version, log: machineLog, shared, all, stopping: stops }: Machine) {
  // One at a time, so that no two find the same port free.
  let opening: Promise<unknown> = Promise.resolve();
  return (first: ProgramConfig): Program => {
    const service = first.program;
    const log = logOf(service, machineLog);
    let newest = 0;
    const start = async (config: ProgramConfig, former?: ProgramConfig) => {
      refuseHeldPorts(config, all());
      if (former !== undefined || !config.takeOver) await checkFree(config, former);
      const joined = await membership(config, log, shared);
      const own = ++newest;
      const program = { service, joined, log: replaceableLog(log, () => own < newest) };
      const takeOver = config.takeOver || former !== undefined;
      const started = opening.then(() => runAgent({ ...config, takeOver }, version, { program }));
      opening = started.catch(() => undefined);
      const agent = await started.catch((error: unknown) => {
        newest--;
        throw error;
      });
      return {
        ...agent,
        reload: (wanted: AgentConfig) => agent.reload({ ...wanted, takeOver }),
        needsRestart: (wanted: AgentConfig) => agent.needsRestart({ ...wanted, takeOver }),
      };
    };
    const stopping = (stopped: Promise<void>): void => {
      const ended: Promise<void> = stopped
        .catch((error: unknown) => log.error({ err: error }, "a former agent did not stop cleanly"))
        .finally(() => stops.delete(ended));
      stops.add(ended);
    };
    const canSharePorts = CAN_SHARE_PORTS;
    return new Program(first, { clock, random: Math.random, log, canSharePorts, start, stopping });
  };
}

/** A takeover would share a new port with any agent that holds it. @throws MeshError */
async function checkFree(wanted: ProgramConfig, former: ProgramConfig | undefined): Promise<void> {
  for (const address of fixedAddresses(wanted).filter((one) => !(former && holds(former, one)))) {
    const key = (["listen", "admin", "metrics"] as const).find((one) => wanted[one] === address);
    const port = { name: wanted.program, flag: `${key ? `${key} in ` : ""}its entry of programs` };
    await (await listen(address, port, (socket) => socket.destroy())).stop();
  }
}

/** A program's own identity comes before that of its machine. @throws MeshError */
async function membership(
  config: ProgramConfig,
  log: Log,
  shared: JoinedIdentity | undefined,
): Promise<Membership | undefined> {
  const own = await joinedIdentity(config, log, 0);
  const joined = own ?? (shared && { ...shared, stop: () => Promise.resolve() });
  try {
    return joined && { ...joined, identity: serviceIdentity(joined.identity, config.program) };
  } catch (error) {
    await joined?.stop();
    throw error;
  }
}

/** The access log names the caller by itself. */
function logOf(program: ServiceKey, log: Log): Log {
  const at =
    (level: "debug" | "info" | "warn" | "error"): Log["info"] =>
    (fields, message) =>
      log[level]({ program, ...fields }, message);
  return {
    ...{ debug: at("debug"), info: at("info"), warn: at("warn"), error: at("error") },
    ...(log.request && { request: log.request.bind(log) }),
  };
}

/** It is no error that a successor takes the instances over. */
function replaceableLog(log: Log, isReplaced: () => boolean): Log {
  const error: Log["error"] = (fields, message) => {
    if (message !== END_ADVICE.superseded || !isReplaced()) log.error(fields, message);
  };
  return { ...log, error };
}
