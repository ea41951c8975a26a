import { runCli } from "../../../src/apps/cli/programs/program.ts";
import type { ProgramLoader } from "../../../src/apps/cli/programs/programs.ts";
import type { Clock } from "../../../src/shared/timing/clock.ts";
import { FakeCli } from "./fake-cli.ts";

export interface CommandEffects {
  /** The exit code, the output, every call to a stand-in, and the final state of the given values. */
  readonly trace: string;
  /** The flags that the command reported as unused. These warnings are not in `trace`. */
  readonly warned: readonly string[];
  /** The error with which the command ended, or `""`. */
  readonly error: string;
  readonly exitCode: number;
}

/** Ends a loop that waits for a value which a stand-in never returns. */
const MAX_CALLS = 1_000;

const ARRAY_METHODS = ["map", "flatMap", "filter", "flat", "toReversed", Symbol.iterator];

/**
 * Creates a stand-in for any dependency or response, so that a new command needs no fake. It has every property, records
 * every call, and behaves as an empty list.
 * @param values what to return instead of a stand-in, by the name of a property or by `name()` for a call
 */
function standIn(name: string, calls: unknown[], values: ReadonlyMap<string, unknown>): unknown {
  if (values.has(name)) return values.get(name);
  return new Proxy(() => undefined, {
    get(_, key) {
      if (key === "then") return undefined;
      if (key === "length") return 0;
      if (key === "toJSON" || key === Symbol.toPrimitive) return () => "1";
      if (key === "catch" || key === "finally") return () => standIn(name, calls, values);
      if (ARRAY_METHODS.includes(key as string)) return Reflect.get([], key).bind([]);
      return standIn(String(key), calls, values);
    },
    apply(_, __, args) {
      if (calls.push([name, args]) > MAX_CALLS) throw new Error(`endless calls of ${name}`);
      return standIn(`${name}()`, calls, values);
    },
  });
}

function serialisable(_key: string, value: unknown): unknown {
  if (value instanceof Map) return [...value];
  return typeof value === "bigint" ? String(value) : value;
}

/** Runs a command without I/O or waiting, and presses Ctrl-C at once. */
export async function effectsOf(
  words: readonly string[],
  values: ReadonlyMap<string, unknown>,
): Promise<CommandEffects> {
  const cli = new FakeCli();
  const [calls, warned]: [unknown[], string[]] = [[], []];
  let error = "";
  const fake = cli.context();
  const say = (line: string, level?: string): void => {
    const flag = /^warning: (--\S+) has no effect /.exec(line)?.[1];
    if (flag === undefined) calls.push(line);
    else warned.push(flag);
    if (level === "error") error = line;
  };
  const recorded = Object.entries(fake)
    .filter(([, value]) => typeof value === "function")
    .map(([name]) => [name, standIn(name, calls, values)]);
  const { withIdentity, joinedServers, identityServices, newId } = fake;
  const after: Clock["after"] = (ms, run) => {
    if (calls.push(ms) > MAX_CALLS) throw new Error("endless waiting");
    queueMicrotask(() => cli.clock.advance(ms));
    return cli.clock.after(ms, run);
  };
  const context = {
    ...fake,
    ...Object.fromEntries(recorded),
    ...{ withIdentity, joinedServers, identityServices, newId },
    clock: { nowMs: () => cli.clock.nowMs(), wallMs: () => cli.clock.wallMs(), after },
    terminal: { ...fake.terminal, say, size: () => ({ rows: 24, columns: 80 }) },
  };
  const ended = runCli(words, context, standIn("programs", calls, values) as ProgramLoader);
  cli.press("SIGTERM");
  const exitCode = await ended;
  const trace = JSON.stringify([exitCode, cli.out, calls, values], serialisable);
  return { trace, warned, error, exitCode };
}
