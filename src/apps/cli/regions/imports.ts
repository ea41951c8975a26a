import type { ControlPlaneApi } from "../../../api/control-plane-api.ts";
import type {
  ImportedInstance,
  ImportedService,
  ListImportsRequest,
} from "../../../gen/weir/v1/region.ts";
import { hasMetadata } from "../../../shared/core/has-metadata.ts";
import { type Metadata, NO_METADATA } from "../../../shared/core/instance.ts";
import { serviceKey } from "../../../shared/core/names.ts";
import { splitImportKey } from "../../../shared/core/regions.ts";
import { type ConnectionOptions, withApi } from "../connection.ts";
import type { CliContext } from "../context.ts";
import { formatPairs } from "../filters.ts";
import { printJson } from "../output.ts";
import { type Column, formatTable } from "../table.ts";
import { waitForHealthyInstances } from "../when-healthy.ts";

const COLUMNS: readonly Column<ImportedInstance>[] = [
  { title: "ID", text: ({ id }) => id },
  { title: "ADDRESS", text: ({ address }) => address },
  { title: "STATE", text: ({ state }) => state },
  { title: "WEIGHT", text: ({ weight }) => String(weight), isNumeric: true },
  { title: "METADATA", text: ({ metadata }) => formatPairs(metadata) },
];

export async function fetchImports(
  api: ControlPlaneApi,
  request: ListImportsRequest,
): Promise<ImportedService[]> {
  return (await api.regions.listImports(request)).imports;
}

export function importNote({
  region,
  current,
}: Pick<ImportedService, "region" | "current">): string {
  return `imported from ${region}${current ? "" : " (last known state)"}`;
}

/** Runs `weir endpoints` for an import. @returns false if the name does not belong to an import */
export async function showImport(
  context: CliContext,
  options: ConnectionOptions & { readonly label?: Metadata; readonly wait?: number },
  name: ListImportsRequest,
): Promise<boolean> {
  if (splitImportKey(serviceKey(name.namespace, name.service)) === undefined) return false;
  const { label: metadata = NO_METADATA, wait = 0 } = options;
  let imported: ImportedService | undefined;
  await withApi(context, options, (api) =>
    waitForHealthyInstances<{ readonly state: string }>(context.clock, wait, async () => {
      const [found] = await fetchImports(api, name);
      imported = found && {
        ...found,
        instances: found.instances.filter((one) => hasMetadata(one.metadata, metadata)),
      };
      // While the command waits, the name may appear as either an import or a local service.
      if (imported === undefined && wait > 0)
        return (await api.registry.listInstances({ ...name, metadata })).instances;
      return imported?.current ? imported.instances : [];
    }),
  );
  if (imported !== undefined) printImport(context, options, imported);
  return imported !== undefined;
}

function printImport(
  context: CliContext,
  { output }: ConnectionOptions,
  imported: ImportedService,
): void {
  const { namespace, name: service, region, current, instances } = imported;
  if (output === "json") {
    const endpoints = instances.map((one) => ({
      ...one,
      metadata: Object.fromEntries(one.metadata),
    }));
    printJson(context, { namespace, service, region, current, endpoints });
    return;
  }
  context.terminal.out(formatTable(COLUMNS, instances, context.terminal.hasColours));
  context.terminal.say(importNote(imported));
}
