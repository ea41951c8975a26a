import { resolve } from "node:path";
import type { Command } from "commander";
import { readJoinToken } from "../../../identity/core/token-text.ts";
import { hostOf, withoutPort } from "../../../shared/core/host-port.ts";
import { isName } from "../../../shared/core/names.ts";
import { isSpiffeIdSegment, isTrustDomain } from "../../../shared/core/spiffe-id.ts";
import { quoteUntrusted } from "../../../shared/core/text.ts";
import { DEFAULT_IDENTITY_DIR, DEFAULT_STATE_DIR } from "../../../shared/core/trust.ts";
import { dropNpxUnlessInNpm } from "../as-installed.ts";
import {
  type AccessOptions,
  addOutputOption,
  controlPlaneAddresses,
  parseServers,
} from "../connection.ts";
import type { CliContext } from "../context.ts";
import { UsageError } from "../exit-code.ts";
import { printJson } from "../output.ts";
import { stateDirOf, stateDirOption } from "../state-dir-option.ts";
import { SERVER_UNIT_STATE_DIR } from "../systemd/core/unit-text.ts";
import { printable } from "../table.ts";
import { givenFlags } from "../unused-flags/commands.ts";
import { unusedFlagWarnings } from "../unused-flags/rule.ts";
import { announceBackupKey } from "./backup-key.ts";
import { addCaOptions, type CaOptions, readCaSettings } from "./ca-options.ts";
import type {
  CreatedCluster,
  InitResult,
  JoinOptions,
  LocalIdentityStore,
  NewClusterOptions,
} from "./local-identity.ts";

interface FolderOptions {
  readonly identity?: string;
  readonly replace?: boolean;
}

interface InitOptions extends CaOptions, FolderOptions {
  readonly stateDir: string;
  readonly cluster?: string | true;
  readonly advertise?: string;
  readonly natsProgram?: string;
  readonly alone?: boolean;
  readonly trustDomain?: string;
  readonly permissive?: boolean;
  readonly name: string;
  readonly output: "table" | "json";
}

function withFolder(command: Command): Command {
  return command
    .option(
      "--identity <dir>",
      `directory in which to store your new credentials (env: WEIR_IDENTITY, default: ${DEFAULT_IDENTITY_DIR})`,
    )
    .option("--replace", "overwrite existing credentials in the --identity directory");
}

function folderOf({ env }: CliContext, options: FolderOptions): string {
  return options.identity ?? (env["WEIR_IDENTITY"] || DEFAULT_IDENTITY_DIR);
}

/** Returns the folder for a new identity. @throws UsageError if an existing identity would be overwritten */
function freeFolder(
  context: CliContext,
  local: LocalIdentityStore,
  options: FolderOptions,
): string {
  const folder = folderOf(context, options);
  if (options.replace === true || !local.hasIdentity(folder)) return folder;
  throw new UsageError(
    `${folder} already holds an identity; choose another folder with --identity, or add --replace`,
  );
}

export function defineInit(command: Command, context: CliContext): void {
  command
    .addOption(stateDirOption("state directory of the first control plane replica"))
    .option(
      "--cluster [name]",
      `create a cluster whose replicas run their own NATS servers; --state-dir then defaults to ${DEFAULT_STATE_DIR}`,
    )
    .option(
      "--advertise <host[:port]>",
      "address at which other replicas reach this replica; requires --cluster",
    )
    .option(
      "--nats-program <file>",
      "verify this nats-server executable, which you will also pass to `weir server`; requires --cluster (env: WEIR_NATS_PROGRAM)",
    )
    .option(
      "--permissive",
      "keep accepting unauthenticated callers, so that a running mesh can be secured gradually",
    )
    .option(
      "--alone",
      "recover a cluster from this replica's data, and revoke all other replicas; requires --cluster",
    );
  withFolder(command.optionsGroup("Operator identity options:")).option(
    "--name <name>",
    "name of the first operator (administrator) identity",
    "admin",
  );
  addCaOptions(command.optionsGroup("Certificate authority options:")).option(
    "--trust-domain <name>",
    "SPIFFE trust domain, which is the host part of every identity (default: weir)",
  );
  addOutputOption(command).action(async (given: Omit<InitOptions, "stateDir">) => {
    const options = { ...given, stateDir: stateDirOf(context, command.opts()) };
    const { stateDir, trustDomain = "weir", name } = options;
    const local = await context.localIdentity();
    const cluster = clusterOf(options);
    const isInitialised = local.isInitialised(stateDir);
    const folder = folderOf(context, options);
    // When a server that already has a CA becomes a cluster, keep the existing operator identity.
    const keepsOperator =
      cluster !== undefined && isInitialised && !options.replace && local.hasIdentity(folder);
    warnAboutName(context, command, keepsOperator);
    const existing = keepsOperator && existingCluster(local, stateDir, cluster);
    if (existing) return reportUnchanged(context, local, options, existing);
    checkInit(options, isInitialised);
    await checkNats(context, local, options);
    const operator = keepsOperator
      ? undefined
      : { name, folder: freeFolder(context, local, options) };
    const mode = options.permissive === true ? "permissive" : "strict";
    const params = { ...(await readCaSettings(context, options)), trustDomain, mode } as const;
    const made = await local.init(stateDir, params, operator, cluster);
    if (options.output === "json") printJson(context, { ...made, identity: folder });
    else
      context.terminal.out(
        initLines(made, stateDir, folder)
          .map((line) => `${printable(dropNpxUnlessInNpm(line, context))}\n`)
          .join(""),
      );
    if (
      keepsOperator &&
      made.cluster &&
      !(await local.followReplica(stateDir, folder, made.cluster.address))
    )
      context.terminal.say(
        printable(
          `the identity in ${folder} belongs to another CA; for a new one, run: weir init --state-dir ${stateDir} --replace`,
        ),
      );
    if (operator) noteOwner(context, folder);
    if (options.alone)
      context.terminal.say(
        "all other replicas are revoked, and must join again with empty state directories. Changes that this replica has missed are not in the rebuilt cluster, so keep a copy of their directories until you have checked `weir get`",
      );
  });
}

function noteOwner({ env, terminal }: CliContext, folder: string): void {
  const note = `the operator identity belongs to the owner of the directory that contains it. Run commands as that user, with WEIR_IDENTITY=${resolve(folder)}`;
  if (env["SUDO_USER"]) terminal.say(printable(note));
}

/** Returns the cluster that an earlier run of the same command has created. Provisioning tools repeat their commands. */
function existingCluster(
  local: LocalIdentityStore,
  stateDir: string,
  { name, advertise, isAlone }: NewClusterOptions,
): CreatedCluster | undefined {
  const member = isAlone ? undefined : local.ownNatsMemberIn(stateDir);
  if (member === undefined) return undefined;
  const { address, cluster } = member;
  const addresses = [undefined, address, withoutPort(address), hostOf(address)];
  const isSame = (name ?? cluster) === cluster && addresses.includes(advertise);
  return isSame ? { name: cluster, address, token: "" } : undefined;
}

function reportUnchanged(
  context: CliContext,
  local: LocalIdentityStore,
  options: InitOptions,
  cluster: CreatedCluster,
): void {
  const { stateDir, output } = options;
  const ca = local.describe(stateDir);
  const { trustDomain = ca.trustDomain, permissive, caCert, certificateTtl } = options;
  if (trustDomain !== ca.trustDomain)
    throw new UsageError(
      `${stateDir} already has a CA for ${ca.trustDomain}, and a trust domain cannot be changed`,
    );
  // An operator may have changed these settings since, so a repeated command must neither fail nor reset them.
  if ((permissive && ca.mode !== "permissive") || (caCert ?? certificateTtl) !== undefined)
    context.terminal.say(
      "the CA options and --permissive apply only to a new CA; change this one with `weir ca rotate` or `weir security`",
    );
  const made = { isNew: false, ...ca, holder: "", operator: "", cluster };
  const lines = [
    `${stateDir} already belongs to the cluster ${cluster.name}, with a CA for ${ca.trustDomain}, ${ca.mode}; nothing was changed`,
    "To add a replica, run: weir token create --role replica",
  ];
  if (output === "json") printJson(context, { ...made, identity: folderOf(context, options) });
  else context.terminal.out(lines.map((line) => `${printable(line)}\n`).join(""));
}

/** This rule is not in `COMMAND_RULES`, because it depends on the content of two directories. */
function warnAboutName({ terminal }: CliContext, command: Command, keepsOperator: boolean): void {
  const rule = {
    flags: ["--name"],
    when: () => keepsOperator,
    why: "without --replace, because the existing operator identity is kept",
  };
  for (const warning of unusedFlagWarnings([rule], givenFlags(command), undefined))
    terminal.say(warning, "warn");
}

/** An unusable nats-server on PATH causes only a warning, because `weir server` may run with another PATH or with --nats-program. */
async function checkNats(
  { env, terminal }: CliContext,
  local: LocalIdentityStore,
  { cluster, natsProgram, stateDir }: InitOptions,
): Promise<void> {
  if (cluster === undefined && natsProgram !== undefined)
    throw new UsageError("--nats-program has no effect without --cluster");
  if (cluster === undefined) return;
  const program = natsProgram ?? (env["WEIR_NATS_PROGRAM"] || undefined);
  await local.checkNats(stateDir, program, env["PATH"]).catch((error: Error) => {
    if (program !== undefined) throw error;
    terminal.say(printable(`warning: \`weir server\` will refuse to start: ${error.message}`));
  });
}

function clusterOf({ cluster, advertise, alone }: InitOptions): NewClusterOptions | undefined {
  if (cluster === undefined && (advertise ?? alone) !== undefined)
    throw new UsageError(`${alone ? "--alone" : "--advertise"} has no effect without --cluster`);
  if (cluster === undefined) return undefined;
  if (cluster !== true && !isName(cluster))
    throw new UsageError(
      `${quoteUntrusted(cluster)} is not a valid cluster name: use lowercase letters, digits and -`,
    );
  return { name: cluster === true ? undefined : cluster, advertise, isAlone: alone === true };
}

function checkInit(options: InitOptions, isInitialised: boolean): void {
  const { trustDomain, permissive, caCert, caKey, certificateTtl, stateDir, name } = options;
  if (trustDomain !== undefined && !isTrustDomain(trustDomain))
    throw new UsageError(
      `${quoteUntrusted(trustDomain)} is not a valid trust domain: use lowercase letters, digits and . _ -`,
    );
  if (options.alone && !isInitialised)
    throw new UsageError(`${stateDir} holds no CA; --alone needs the --state-dir of a replica`);
  if (!isSpiffeIdSegment(name))
    throw new UsageError(
      `${quoteUntrusted(name)} is not a valid operator name: use letters, digits and . _ -`,
    );
  if (
    isInitialised &&
    (trustDomain ?? permissive ?? caCert ?? caKey ?? certificateTtl) !== undefined
  ) {
    throw new UsageError(
      `${stateDir} already has a CA; change it with \`weir ca rotate\` or \`weir security\`. To create another operator identity, run \`weir init\` without the CA options and --permissive`,
    );
  }
}

function initLines(made: InitResult, stateDir: string, folder: string): string[] {
  const { isNew, cluster } = made;
  const facts = [
    isNew
      ? `CA         for ${made.trustDomain}, ${made.mode}, in ${stateDir}`
      : `${stateDir} keeps its CA`,
    ...(made.operator === "" ? [] : [`operator   ${made.operator}, in ${folder}`]),
    ...(cluster ? [`cluster    ${cluster.name}, with this replica at ${cluster.address}`] : []),
  ];
  if (!isNew && cluster === undefined) return facts;
  const head = [
    ...facts,
    "",
    `Keep a copy of ${folder} on another machine. Only an operator's identity restores the CA from a backup.`,
  ];
  const isUnit = resolve(stateDir) === SERVER_UNIT_STATE_DIR;
  if (cluster !== undefined && isUnit) return [...head, ...unitLines(cluster.token)];
  if (cluster !== undefined) {
    return [
      ...head,
      "Next, start this replica:",
      `  weir server${stateDir === DEFAULT_STATE_DIR ? "" : ` --state-dir ${stateDir}`}`,
      "Then, within an hour, run this on two more machines:",
      `  WEIR_JOIN=${cluster.token} weir server`,
    ];
  }
  const flag = folder === DEFAULT_IDENTITY_DIR ? "" : ` --identity ${folder}`;
  return [
    ...head,
    "Next, start or restart the replica, and let a service join:",
    isUnit ? "  sudo systemctl restart weir-server" : `  npx weir server --state-dir ${stateDir}`,
    `  npx weir token create --service orders${flag}`,
    "  WEIR_JOIN=TOKEN npx weir agent --service orders --port 8080",
  ];
}

function unitLines(token: string): string[] {
  const start = "  sudo systemctl enable --now weir-server";
  return [
    "Next, start this replica:",
    "  echo WEIR_REQUIRE_CA=true | sudo tee -a /etc/weir/server.env",
    start,
    "Then, within an hour, run this on two more machines:",
    `  echo WEIR_JOIN=${token} | sudo install -m 600 /dev/stdin /etc/weir/server.env`,
    start,
  ];
}

export function defineJoin(command: Command, context: CliContext): void {
  withFolder(command)
    .argument("[token]", "join token from `weir token create` (env: WEIR_JOIN)")
    .option(
      "--server <host:port,...>",
      "addresses of the control plane (default: the addresses in the join token)",
      parseServers,
    )
    .option(
      "--join-token-file <file>",
      "join with the Kubernetes service account token in this file, instead of a join token",
    )
    .option(
      "--join-pin <pin>",
      "fingerprint (pin) of the cluster's CA, which verifies the control plane when --join-token-file is used",
    )
    .action(
      async (given: string | undefined, options: FolderOptions & AccessOptions & JoinOptions) => {
        const { joinTokenFile, joinPin } = options;
        const isAccount = (joinTokenFile ?? joinPin) !== undefined;
        const join = isAccount ? given : (given ?? context.env["WEIR_JOIN"] ?? "");
        const token = join === undefined ? undefined : readJoinToken(join);
        const addresses = token?.addresses ?? [];
        const local = await context.localIdentity();
        const present = folderOf(context, options);
        // Provisioning tools repeat their commands, and the token may have no use left.
        const known = token && !options.replace ? local.joinedWith(present, token.id) : undefined;
        if (known !== undefined)
          return context.terminal.out(
            `already joined as ${known.join(", ")}; the identity is in ${printable(present)}\n`,
          );
        const folder = freeFolder(context, local, options);
        const isNamed = options.server !== undefined || addresses.length === 0;
        const servers = isNamed ? controlPlaneAddresses(context, options) : addresses;
        const ids = await local.join({ join, joinTokenFile, joinPin }, folder, servers);
        await announceBackupKey(context, { identity: folder, server: servers });
        context.terminal.out(
          `joined as ${ids.join(", ")}; the identity is in ${printable(folder)}\n`,
        );
      },
    );
}
