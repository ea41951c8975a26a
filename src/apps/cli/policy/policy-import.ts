import type { Command } from "commander";
import type { ControlPlaneApi } from "../../../api/control-plane-api.ts";
import type { ServicePolicy } from "../../../routing/core/service-policy.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import { MISSING_RESOURCE_ETAG, splitResourceKey } from "../../../shared/core/resource.ts";
import type { Revision } from "../../control-plane/resources/core/revision.ts";
import { addClientOptions, type ConnectionOptions, withApi } from "../connection.ts";
import type { CliContext } from "../context.ts";
import { printJson } from "../output.ts";
import { printable } from "../table.ts";

/** Empty values for the fields that the server sets. */
export const SET_BY_SERVER = { revision: 0n, changedAt: undefined, changedBy: "" };

interface ImportOptions extends ConnectionOptions {
  readonly dryRun?: boolean;
}

interface Imported {
  readonly kind: string;
  readonly policy: ServicePolicy;
  readonly outcome: "imported" | "there";
  readonly warning: string;
}

export function addPolicyImport(policy: Command, context: CliContext): void {
  addClientOptions(policy.command("import"))
    .description("copy the policies and other resources from another server's state directory")
    .argument("<path>", "path of the `policies` file in the other server's state directory")
    .option("--dry-run", "validate the resources on the server without importing them")
    .action(async (path: string, options: ImportOptions) => {
      const kept = await context.readPolicies(path);
      const results = await withApi(context, options, async (api) => {
        const done: Imported[] = [];
        for (const one of kept) done.push(await importOne(api, one, context, options));
        return done;
      });
      if (options.output === "json")
        printJson(context, { policies: results.map(asJson), dryRun: options.dryRun ?? false });
      else print(context, path, options, results);
    });
}

/** Never replaces an existing resource, because it is newer than the file. */
async function importOne(
  api: ControlPlaneApi,
  { key, spec = "{}" }: Pick<Revision, "key" | "spec">,
  context: CliContext,
  { dryRun = false }: ImportOptions,
): Promise<Imported> {
  const name = splitResourceKey(key);
  const { balancing = "" } = JSON.parse(spec) as { balancing?: string };
  const policy = { namespace: name.namespace, service: name.name, balancing };
  try {
    const { warning } = await api.resources.applyResources({
      resources: [{ name, spec, etag: MISSING_RESOURCE_ETAG, ...SET_BY_SERVER }],
      sources: [],
      imported: true,
      validateOnly: dryRun,
      requestId: context.newId(),
    });
    return { kind: name.kind, policy, outcome: "imported", warning };
  } catch (error) {
    const isThere = error instanceof MeshError && error.code === "ETAG_MISMATCH";
    if (isThere) return { kind: name.kind, policy, outcome: "there", warning: "" };
    throw error;
  }
}

function print(
  { terminal }: CliContext,
  path: string,
  { dryRun = false }: ImportOptions,
  results: readonly Imported[],
): void {
  for (const warning of new Set(results.map((one) => one.warning))) {
    if (warning !== "") terminal.say(`note: ${printable(warning)}`);
  }
  for (const { kind, policy, outcome } of results) {
    if (outcome === "imported") continue;
    terminal.say(
      `${policy.namespace}/${policy.service} has a ${kind === "Policy" ? "policy" : `resource ${kind}`} already, which is kept`,
    );
  }
  const count = results.filter(({ outcome }) => outcome === "imported").length;
  const verb = dryRun ? "would import" : "imported";
  terminal.out(`${verb} ${count} ${count === 1 ? "policy" : "policies"} from ${path}\n`);
}

function asJson({ kind, policy, outcome }: Imported): object {
  return { ...policy, kind, outcome };
}
