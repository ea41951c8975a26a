import { type Command, Option } from "commander";
import { isIdSegment, isTrustDomain } from "../../../core/identity/spiffe-id.ts";
import { readJoinToken } from "../../../core/identity/token-text.ts";
import { DEFAULT_IDENTITY } from "../../../core/identity/trust.ts";
import { echo } from "../../../core/model/text.ts";
import { type AccessOptions, parseServers, serversOf } from "../connection.ts";
import type { CliContext } from "../context.ts";
import { UsageError } from "../exit-code.ts";
import { printJson } from "../output.ts";
import { printable } from "../table.ts";
import { type CaOptions, caFilesOf, withCaOptions } from "./ca-options.ts";
import type { Initialised, JoinOptions, LocalIdentity } from "./ports/local-identity.ts";

interface FolderOptions {
  readonly identity?: string;
  readonly replace?: boolean;
}

interface InitOptions extends CaOptions, FolderOptions {
  readonly stateDir: string;
  readonly trustDomain?: string;
  readonly permissive?: boolean;
  readonly name: string;
  readonly output: "table" | "json";
}

function withFolder(command: Command): Command {
  return command
    .option("--identity <folder>", `where to keep it (WEIR_IDENTITY, default ${DEFAULT_IDENTITY})`)
    .option("--replace", "replace an identity that is already there");
}

/** @throws UsageError when it holds an identity that would be lost */
function freeFolder({ env }: CliContext, local: LocalIdentity, options: FolderOptions): string {
  const folder = options.identity ?? (env["WEIR_IDENTITY"] || DEFAULT_IDENTITY);
  if (options.replace === true || !local.hasIdentity(folder)) return folder;
  throw new UsageError(
    `${folder} already holds an identity; choose another folder with --identity, or add --replace`,
  );
}

/** `weir init`. */
export function defineInit(command: Command, context: CliContext): void {
  withFolder(withCaOptions(command))
    .requiredOption("--state-dir <folder>", "that of the first replica")
    .option("--trust-domain <name>", "the host part of all identities (default weir)")
    .option("--permissive", "keep accepting callers without an identity, for a mesh that runs")
    .option("--name <name>", "of the first operator", "admin")
    .addOption(new Option("-o, --output <format>").choices(["table", "json"]).default("table"))
    .action(async (options: InitOptions) => {
      const { stateDir, trustDomain = "weir", name } = options;
      const local = await context.localIdentity();
      checkInit(options, local.isInitialised(stateDir));
      const folder = freeFolder(context, local, options);
      const mode = options.permissive === true ? "permissive" : "strict";
      const wish = { ...(await caFilesOf(context, options)), trustDomain, mode } as const;
      const made = await local.init(stateDir, wish, { name, folder });
      if (options.output === "json") printJson(context, { ...made, identity: folder });
      else
        context.terminal.out(
          initLines(made, stateDir, folder)
            .map((line) => `${printable(line)}\n`)
            .join(""),
        );
    });
}

function checkInit(options: InitOptions, isInitialised: boolean): void {
  const { trustDomain, permissive, caCert, caKey, certificateTtl, stateDir, name } = options;
  if (trustDomain !== undefined && !isTrustDomain(trustDomain))
    throw new UsageError(
      `${echo(trustDomain)} is no trust domain: use small letters, digits and . _ -`,
    );
  if (!isIdSegment(name))
    throw new UsageError(`${echo(name)} is no name: use letters, digits and . _ -`);
  if (
    isInitialised &&
    (trustDomain ?? permissive ?? caCert ?? caKey ?? certificateTtl) !== undefined
  ) {
    throw new UsageError(
      `${stateDir} already has a CA, which \`weir ca rotate\` and \`weir security\` change; without those options, init only makes another operator's identity`,
    );
  }
}

function initLines(made: Initialised, stateDir: string, folder: string): string[] {
  const operator = `operator   ${made.operator}, in ${folder}`;
  if (!made.isNew) return [`${stateDir} keeps its CA`, operator];
  const flag = folder === DEFAULT_IDENTITY ? "" : ` --identity ${folder}`;
  return [
    `CA         for ${made.trustDomain}, ${made.mode}, in ${stateDir}`,
    operator,
    "",
    `No backup holds ${stateDir}/replica-key.pem, and none opens without it: keep a copy.`,
    "Next, start or restart the replica, and let a service join:",
    `  npx weir server --state-dir ${stateDir}`,
    `  npx weir token create --service orders${flag}`,
    "  npx weir agent --join TOKEN --service orders --port 8080",
  ];
}

/** `weir join TOKEN`. */
export function defineJoin(command: Command, context: CliContext): void {
  withFolder(command)
    .argument("[token]", "of `weir token create` (WEIR_JOIN)")
    .option(
      "--server <host:port,...>",
      "the control plane (default: as the token says)",
      parseServers,
    )
    .option("--join-token-file <file>", "or by the token of a Kubernetes service account")
    .option("--join-pin <pin>", "the pin of the CA, for that")
    .action(
      async (given: string | undefined, options: FolderOptions & AccessOptions & JoinOptions) => {
        const { joinTokenFile, joinPin } = options;
        const isAccount = (joinTokenFile ?? joinPin) !== undefined;
        const join = isAccount ? given : (given ?? context.env["WEIR_JOIN"] ?? "");
        const addresses = join === undefined ? [] : readJoinToken(join).addresses;
        const local = await context.localIdentity();
        const folder = freeFolder(context, local, options);
        const isNamed = options.server !== undefined || addresses.length === 0;
        const servers = isNamed ? serversOf(context, options) : addresses;
        const ids = await local.join({ join, joinTokenFile, joinPin }, folder, servers);
        context.terminal.out(
          `joined as ${ids.join(", ")}; the identity is in ${printable(folder)}\n`,
        );
      },
    );
}
