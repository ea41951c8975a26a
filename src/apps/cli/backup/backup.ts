import type { Command } from "commander";
import type { ControlPlaneApi } from "../../../api/control-plane-api.ts";
import { formatCountOf } from "../../../shared/core/counted.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import { NO_IDENTITY } from "../../../shared/core/trust.ts";
import {
  accessSettingsOf,
  addClientOptions,
  type ConnectionOptions,
  controlPlaneAddresses,
  withApi,
} from "../connection.ts";
import type { CliContext } from "../context.ts";
import { EXIT, UsageError } from "../exit-code.ts";
import { printJson } from "../output.ts";
import { stateDirOf, stateDirOption } from "../state-dir-option.ts";
import { printable } from "../table.ts";
import type { CommandExitStatus } from "../verdict.ts";

/** A long timeout, because a backup first writes a snapshot, and a repair may write every resource. */
const LONG_CALL_MS = 600_000;

const REVIVES =
  "the restored CA accepts the following. What was revoked or deleted since the backup ends again when a replica or a member that knew it connects; compare with `weir holders` and `weir token list`:";

const EARLIER_RULES =
  "Access and Rights are those of the backup: a service that was restricted later is open until its rules are applied again";

const NO_KEY =
  "no operator could restore the CA without the replica's replica-key.pem; upgrade the replica if it runs an earlier release, and run `weir backup` once with an operator identity of `weir init` or `weir join`";

interface RestoreOptions extends ConnectionOptions {
  readonly stateDir?: string;
  readonly replicaId?: string;
  readonly toNats?: boolean;
}

interface Outcome {
  /** `operators` can restore the replica's CA. It is unset if the replica has no CA. */
  readonly saved: Map<string, { readonly files: string[]; readonly operators?: string[] }>;
  /** Why a replica is not in the backup, by its id or address. */
  readonly missing: Map<string, string>;
}

export function defineBackup(
  command: Command,
  context: CliContext,
  verdict: CommandExitStatus,
): void {
  addClientOptions(command)
    .argument("<dir>", "new or empty directory in which to write the backup")
    .action(async (folder: string, options: ConnectionOptions) => {
      (await context.backupFolder(folder)).checkEmpty();
      const { saved, missing } = await backUpAll(context, options, folder);
      if (missing.size > 0) verdict.exitCode = EXIT.failed;
      for (const [replica, why] of missing)
        context.terminal.say(printable(`the backup lacks ${replica}: ${why}`));
      const replicas = Array.from(saved, ([replicaId, content]) => ({ replicaId, ...content }));
      for (const { replicaId } of replicas.filter(({ operators }) => operators?.length === 0)) {
        verdict.exitCode = EXIT.failed;
        context.terminal.say(printable(`the backup lacks the key of ${replicaId}: ${NO_KEY}`));
      }
      if (options.output === "json")
        return printJson(context, { replicas, missing: [...missing.keys()] });
      for (const { replicaId, files, operators = [] } of replicas) {
        context.terminal.out(`${printable(`saved ${replicaId}: ${files.join(", ")}`)}\n`);
        if (operators.length > 0)
          context.terminal.out(`${printable(`  encrypted for ${operators.join(", ")}`)}\n`);
      }
    });
}

export function defineRestore(command: Command, context: CliContext): void {
  addClientOptions(command)
    .argument("[dir]", "backup directory that `weir backup` created")
    .addOption(
      stateDirOption("new or empty state directory to restore into, before the server is started"),
    )
    .option(
      "--replica-id <id>",
      "ID of the replica to restore, if the backup contains several replicas",
    )
    .option(
      "--to-nats",
      "copy the resources of the running replica at --server into NATS JetStream",
    )
    .action(async (folder: string | undefined, options: RestoreOptions) => {
      const { stateDir, replicaId, toNats } = options;
      if (toNats && (folder ?? stateDir ?? replicaId) === undefined)
        return restoreToNats(context, options);
      if (toNats || folder === undefined) {
        throw new UsageError("give either FOLDER or --to-nats");
      }
      return restoreFiles(context, options, folder, stateDirOf(context, options));
    });
}

/** A restore calls no server, so the other credentials must not hide the identity or conflict with it. */
async function backupKeysOf(context: CliContext, { identity }: RestoreOptions): Promise<string[]> {
  const access = accessSettingsOf(context, identity === undefined ? {} : { identity });
  return (await context.localIdentity()).backupKeysOf(access);
}

async function restoreFiles(
  context: CliContext,
  options: RestoreOptions,
  folder: string,
  stateDir: string,
): Promise<void> {
  const { terminal } = context;
  const { replicaId, output, identity = NO_IDENTITY } = options;
  const backupKeys = await backupKeysOf(context, options);
  const unlocking = { backupKeys, isRequired: identity !== NO_IDENTITY };
  const restored = await (await context.backupFolder(folder)).restore(
    replicaId,
    stateDir,
    unlocking,
  );
  const hasCa = restored.files.includes("authority");
  const accepted = hasCa ? await (await context.localIdentity()).accepted(stateDir) : [];
  const pausedRegions = hasCa ? (await context.localIdentity()).regionsIn(stateDir) : [];
  const hasRegions = pausedRegions.length > 0;
  if (output === "json")
    printJson(context, {
      ...restored,
      ...(hasCa && { accepted }),
      ...(hasRegions && { pausedRegions }),
    });
  else {
    const done = `restored ${restored.replicaId} into ${stateDir}: ${restored.files.join(", ")}`;
    terminal.out(`${printable(done)}\n`);
    if (hasCa) terminal.say([REVIVES, ...accepted.map(printable)].join("\n  "));
  }
  if (restored.lockedFor) terminal.say(printable(missingKeyText(restored.lockedFor, stateDir)));
  if (hasCa && (await context.localIdentity()).ownNatsMemberIn(stateDir) !== undefined) {
    terminal.say(
      "if the machines have new addresses, restore only this replica and rebuild the cluster from it before you start it:",
    );
    terminal.say(
      printable(`  weir init --cluster --alone --state-dir ${stateDir} --advertise ADDRESS`),
    );
  }
  explainPause(context, pausedRegions);
  if (!restored.files.includes("policies-last-good")) {
    if (hasCa && output !== "json") terminal.say(EARLIER_RULES);
    return;
  }
  terminal.say(
    "if JetStream was lost too, start the replicas, then run: weir restore --to-nats --server ADDRESS",
  );
}

function missingKeyText(operators: readonly string[], stateDir: string): string {
  const copy = `copy this replica's replica-key.pem into ${stateDir}`;
  if (operators.length === 0) return `next, ${copy}`;
  return `the server cannot start without its key: empty ${stateDir} and restore again with the --identity of ${operators.join(" or ")}, or ${copy}`;
}

function explainPause({ terminal }: CliContext, regions: readonly string[]): void {
  if (regions.length === 0) return;
  const names = printable(regions.join(", "));
  terminal.say(
    `the links to other regions (${names}) are paused; only if this cluster replaces the original, start it and run:`,
  );
  terminal.say("  weir region resume");
}

async function restoreToNats(context: CliContext, options: RestoreOptions): Promise<void> {
  if (controlPlaneAddresses(context, options).length > 1) {
    throw new UsageError("--to-nats takes the resources of one replica; name it with --server");
  }
  const repaired = await withApi(context, options, (api) =>
    api.backups.repairStore({}, LONG_CALL_MS),
  );
  if (options.output === "json") return printJson(context, repaired);
  const { writtenCount, resourceCount } = repaired;
  context.terminal.out(
    `wrote ${formatCountOf(writtenCount, "revision")}; NATS holds ${formatCountOf(resourceCount, "resource")}\n`,
  );
}

/** Backs up every replica. Tries the user's addresses first, because advertised addresses may be unreachable. */
async function backUpAll(
  context: CliContext,
  options: ConnectionOptions,
  folder: string,
): Promise<Outcome> {
  const outcome: Outcome = { saved: new Map(), missing: new Map() };
  const target = await context.backupFolder(folder);
  const backupKey = await (await context.localIdentity()).backupKeyOf(
    accessSettingsOf(context, options),
  );
  const tryAt = (address: string): Promise<string> =>
    withApi(context, { ...options, server: [address] }, async (api) => {
      const { replicaId, files } = await download(api, backupKey);
      if (!outcome.saved.has(replicaId)) {
        const operators = await target.save(replicaId, files);
        outcome.saved.set(replicaId, { files: [...files.keys()], ...(operators && { operators }) });
      }
      return `another replica answers at ${address}`;
    }).catch((error: unknown) => {
      if (error instanceof MeshError) return error.message;
      throw error;
    });
  const { members } = await withApi(context, options, (api) => api.admin.listMembers({}));
  const reasons = new Map<string, string>();
  for (const address of controlPlaneAddresses(context, options))
    reasons.set(address, await tryAt(address));
  for (const { id, address, state } of members) {
    if (outcome.saved.has(id) || state === "left") continue;
    const why =
      address === ""
        ? "it advertises no address; name it with --server"
        : (reasons.get(address) ?? (await tryAt(address)));
    if (!outcome.saved.has(id)) outcome.missing.set(id, why);
  }
  if (outcome.saved.size === 0)
    for (const [address, why] of reasons) outcome.missing.set(address, why);
  return outcome;
}

async function download(
  { backups }: ControlPlaneApi,
  backupKey: string,
): Promise<{ replicaId: string; files: Map<string, Uint8Array> }> {
  const {
    backupId,
    replicaId,
    files: listed,
  } = await backups.createBackup({ backupKey }, LONG_CALL_MS);
  const files = new Map<string, Uint8Array>();
  for (const { name, size } of listed) {
    const content = new Uint8Array(size);
    for (let offset = 0; offset < size;) {
      const { data } = await backups.readBackup({ backupId, name, offset }, LONG_CALL_MS);
      if (data.length === 0) throw new MeshError("PROTOCOL_VIOLATION", `${name} ended early`);
      content.set(data, offset);
      offset += data.length;
    }
    files.set(name, content);
  }
  return { replicaId, files };
}
