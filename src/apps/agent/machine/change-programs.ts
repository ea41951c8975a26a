import type { Reloaded } from "../../../config/reload.ts";
import { errorMessage, MeshError } from "../../../core/model/mesh-error.ts";
import type { ServiceKey } from "../../../core/model/names.ts";
import type { ProgramConfig } from "../config.ts";
import { fixedAddresses, holds } from "./config.ts";
import type { Program } from "./program.ts";

/**
 * Makes the running programs the wanted ones. A port that passes from one to another is never shared, because
 * requests would get either identity: its new holder waits for the former one.
 */
export async function changePrograms(
  programs: Map<ServiceKey, Program>,
  wanted: readonly ProgramConfig[],
  newProgram: (config: ProgramConfig) => Program,
): Promise<Omit<Reloaded, "needRestart">> {
  const [applied, failed]: [string[], string[]] = [[], []];
  const before = [...programs.values()];
  const apply = async (config: ProgramConfig): Promise<void> => {
    const program = programs.get(config.program) ?? newProgram(config);
    programs.set(config.program, program);
    await program.apply(config).then(
      (isChanged) => isChanged && applied.push(config.program),
      (error: unknown) => failed.push(`${config.program}: ${errorMessage(error)}`),
    );
  };
  const waiting = wanted.filter((config) => holdersOf(config, before).length > 0);
  const awaited = new Map(waiting.map((config) => [config, holdersOf(config, before)]));
  const givers = new Set([...awaited.values()].flat());
  const released = new Map<ServiceKey, Promise<void>>();
  for (const config of wanted) {
    const running = programs.get(config.program);
    if (!awaited.has(config)) released.set(config.program, apply(config));
    // Two that exchange their ports would wait for each other.
    else if (running && givers.has(running)) released.set(config.program, running.close());
  }
  for (const program of before) {
    const key = program.config.program;
    if (wanted.some((config) => config.program === key)) continue;
    const removed = program.stop().then(() => {
      programs.delete(key);
      applied.push(`the removal of ${key}`);
    });
    released.set(key, removed);
  }
  const later = [...awaited].map(async ([config, holders]) => {
    await Promise.all(holders.map((holder) => released.get(holder.config.program)));
    await apply(config);
  });
  await Promise.all([...released.values(), ...later]);
  return { applied, failed };
}

/** @throws MeshError */
export function refuseHeldPorts(wanted: ProgramConfig, programs: readonly Program[]): void {
  const [holder] = holdersOf(wanted, programs);
  if (holder === undefined) return;
  const ports = sharedPorts(wanted, holder.config).join(" and ");
  throw new MeshError("LISTEN_FAILED", `${ports} is still a port of ${holder.config.program}`);
}

function holdersOf(wanted: ProgramConfig, programs: readonly Program[]): Program[] {
  return programs.filter(
    ({ agent, config }) =>
      agent && config.program !== wanted.program && sharedPorts(wanted, config).length > 0,
  );
}

function sharedPorts(one: ProgramConfig, other: ProgramConfig): string[] {
  return fixedAddresses(one).filter((address) => holds(other, address));
}
