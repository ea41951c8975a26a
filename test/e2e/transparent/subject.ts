import { markedCodeBlocksIn } from "../../support/docs/text-fences.ts";

/** A client's shell script and its expected output, which keeps two identical failures from passing. */
export type ClientScenario = readonly [script: string, expected: RegExp];

/** A server under test, with its real clients. The commands are shell scripts. */
export interface ServerUnderTest {
  readonly service: string;
  /** The commands that start the servers' sidecar agents. */
  readonly agents: readonly string[];
  /** A command that contains the `--upstream` flags for the application's agent. */
  readonly client: string;
  readonly install: string;
  /** The server commands. Each is run with `exec`, and stopped with `stopSignal` (default: SIGTERM). */
  readonly servers: readonly string[];
  readonly stopSignal?: NodeJS.Signals;
  /** A setup script that is retried after the first start until it succeeds. */
  readonly initialise?: string;
  /** Shell code that is prepended to each client script. */
  readonly prelude: string;
  /** A readiness check like that of a typical start script. */
  readonly isUp: string;
  /** A script that queries the server and prints `42`. */
  readonly query: string;
  /** A script that sends `$COUNT` messages on one connection, `$GAP` seconds apart, and prints the reply count. */
  readonly hold: string;
  /** A scenario whose client prints `connected`, and then waits until the server stops. */
  readonly interrupted: ClientScenario;
  readonly scenarios: Readonly<Record<string, ClientScenario>>;
}

/** Returns a code block of docs/tasks/databases.md, so that the run tests the documented commands. */
export function documentedCommands(kind: "server" | "client" | "settings", name: string): string {
  const text = markedCodeBlocksIn("docs/tasks/databases.md", kind).get(name);
  if (text === undefined) throw new Error(`the manual has no ${kind} recipe for ${name}`);
  return text;
}

export const documentedAgentSetup = (service: string) => ({
  service,
  agents: [documentedCommands("server", service)],
  client: documentedCommands("client", service),
});

export const tcpConnectCheckScript = (host: string, port: number) =>
  `(: </dev/tcp/${host}/${port})`;

export const appendToFileScript = (path: string, text: string) =>
  `cat >>${path} <<'END'\n${text.trim()}\nEND\n`;
