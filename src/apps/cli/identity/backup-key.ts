import { MeshError } from "../../../shared/core/mesh-error.ts";
import { type AccessOptions, accessSettingsOf, withApi } from "../connection.ts";
import type { CliContext } from "../context.ts";
import { printable } from "../table.ts";

/** Makes a new operator identity a recipient of backups. A failure is only reported, because the join has used its token. */
export async function announceBackupKey(
  context: CliContext,
  options: AccessOptions,
): Promise<void> {
  try {
    const local = await context.localIdentity();
    const backupKey = await local.backupKeyOf(accessSettingsOf(context, options));
    if (backupKey === "") return;
    await withApi(context, { ...options, output: "table" }, (api) =>
      api.backups.addBackupKey({ backupKey }),
    );
  } catch (error) {
    if (!(error instanceof MeshError)) throw error;
    const note = `this identity cannot restore backups until it has run \`weir backup\` itself: ${error.message}`;
    context.terminal.say(printable(note), "warn");
  }
}
