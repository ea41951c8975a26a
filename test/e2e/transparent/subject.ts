import { fencesIn } from "../../support/docs/text-fences.ts";

/** A client's shell script, and what it must print without the mesh, so that two equal failures do not pass. */
export type Scenario = readonly [script: string, expected: RegExp];

/** A server with its real clients. All texts are shell scripts. */
export interface Subject {
  readonly service: string;
  /** The commands of the agents beside its servers. */
  readonly agents: readonly string[];
  /** Contains the `--upstream` flags of the application's agent. */
  readonly client: string;
  readonly install: string;
  /** Each replaces its shell, and stops on `stopSignal` (default: SIGTERM). */
  readonly servers: readonly string[];
  readonly stopSignal?: NodeJS.Signals;
  /** Repeated after the first start until it succeeds. */
  readonly initialise?: string;
  /** Precedes each client script. */
  readonly prelude: string;
  /** Succeeds when a start script would consider the server up. */
  readonly isUp: string;
  /** Prints `42`. */
  readonly query: string;
  /** Sends `$COUNT` messages on one connection, `$GAP` seconds apart, and prints the number of answers. */
  readonly hold: string;
  /** Prints `connected`, and waits until the server stops. */
  readonly interrupted: Scenario;
  readonly scenarios: Readonly<Record<string, Scenario>>;
}

/** A code block of the manual, so that the run tests what readers see. */
export function recipe(kind: "server" | "client" | "settings", name: string): string {
  const text = fencesIn("docs/tasks/databases.md", kind).get(name);
  if (text === undefined) throw new Error(`the manual has no ${kind} recipe for ${name}`);
  return text;
}

export const byRecipe = (service: string) => ({
  service,
  agents: [recipe("server", service)],
  client: recipe("client", service),
});

export const accepts = (host: string, port: number) => `(: </dev/tcp/${host}/${port})`;

export const append = (path: string, text: string) =>
  `cat >>${path} <<'END'\n${text.trim()}\nEND\n`;
