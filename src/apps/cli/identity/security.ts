import { Argument, type Command } from "commander";
import { SECURITY_MODES, type SecurityMode } from "../../../core/identity/trust.ts";
import { type ConnectionOptions, withApi, withConnection } from "../connection.ts";
import type { CliContext } from "../context.ts";
import { EXIT } from "../exit-code.ts";
import { printJson } from "../output.ts";
import { unidentifiedCalls } from "../rights/unidentified-calls.ts";
import { type Column, printable, table } from "../table.ts";
import type { Verdict } from "../verdict.ts";

type SecurityOptions = ConnectionOptions & { readonly force?: boolean };

/** A recent caller without an identity. */
interface Stranger {
  readonly caller: string;
  /** The control plane, or a service. */
  readonly calls: string;
  readonly what: string;
}

const COLUMNS: readonly Column<Stranger>[] = [
  { title: "STRICT WOULD REFUSE", text: ({ caller }) => caller },
  { title: "AT", text: ({ calls }) => calls },
  { title: "RECENTLY", text: ({ what }) => what },
];

/** `weir security [permissive|strict]`. */
export function defineSecurity(command: Command, context: CliContext, verdict: Verdict): void {
  withConnection(command)
    .addArgument(new Argument("[mode]", "left out, it shows the mode").choices(SECURITY_MODES))
    .option("--force", "turn strict although callers without an identity were seen")
    .action(async (wanted: SecurityMode | undefined, options: SecurityOptions) => {
      const { trust } = await withApi(context, options, (api) => api.identity.getAuthority({}));
      const isAsked = trust?.mode === "permissive" && wanted !== "permissive";
      const { strangers, unknown } = isAsked ? await strangersOf(context, options) : NONE;
      const isHeld = wanted === "strict" && strangers.length + unknown.length > 0 && !options.force;
      const mode = isHeld || wanted === undefined ? trust?.mode : wanted;
      if (wanted !== undefined && !isHeld)
        await withApi(context, options, (api) => api.identity.setMode({ mode: wanted }));
      print(context, options, { mode, strangers, unknown });
      if (!isHeld) return;
      context.terminal.say("weir: not changed: let those callers join first, or add --force");
      verdict.exitCode = EXIT.failed;
    });
}

interface Strangers {
  readonly strangers: readonly Stranger[];
  /** A sentence for each place where they could not be looked for. */
  readonly unknown: readonly string[];
}

function print(
  context: CliContext,
  { output }: ConnectionOptions,
  result: Strangers & { readonly mode: string | undefined },
): void {
  const { out, say, hasColours } = context.terminal;
  const list = result.strangers.length > 0 ? table(COLUMNS, result.strangers, hasColours) : "";
  if (output === "json") printJson(context, result);
  else out(`${list}the mesh is ${result.mode}\n`);
  for (const sentence of result.unknown) say(printable(sentence));
}

const NONE = { strangers: [], unknown: [] } as const;

async function strangersOf(context: CliContext, options: ConnectionOptions): Promise<Strangers> {
  const { calls, failures } = await unidentifiedCalls(context, options);
  const strangers = calls.map(({ caller, host, verb, target, count, secondsAgo, replicaId }) => ({
    caller: `${caller} from ${host}`,
    calls: `replica ${replicaId}`,
    what: `${verb} ${target}, ${count} times, ${secondsAgo} s ago`,
  }));
  return { strangers, unknown: failures };
}
