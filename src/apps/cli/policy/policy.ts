import { type Command, InvalidArgumentError } from "commander";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import { namespaceForName } from "../../../shared/core/own-namespace.ts";
import {
  addClientOptions,
  type ConnectionOptions,
  namespaceOf,
  parseServiceArgument,
  shortNameNamespace,
  withApi,
} from "../connection.ts";
import type { CliContext } from "../context.ts";
import { printJson } from "../output.ts";
import { addPolicyImport, SET_BY_SERVER } from "./policy-import.ts";
import {
  printPolicies,
  printPolicy,
  printPolicyChange,
  printPolicyHistory,
} from "./policy-output.ts";

interface ChangeOptions extends ConnectionOptions {
  readonly etag?: string;
  readonly dryRun?: boolean;
}

interface ApplyOptions extends ChangeOptions {
  readonly file: string;
}

export function definePolicy(policy: Command, context: CliContext): void {
  addApply(policy, context);
  addReading(policy, context);
  addDelete(policy, context);
  addRollback(policy, context);
  addPolicyImport(policy, context);
}

function addApply(policy: Command, context: CliContext): void {
  withChange(policy.command("apply"))
    .description("create or replace policies from a YAML or JSON file")
    .requiredOption(
      "-f, --file <file>",
      'YAML or JSON policy file, with fields such as "service: orders" and "balancing: peak_ewma"',
    )
    .action(async (options: ApplyOptions) => {
      const { file } = options;
      const namespace = shortNameNamespace(context, options);
      const { parsePolicies } = await import("../../../routing/schema/policy-document.ts");
      const wanted = parsePolicies(
        file,
        await context.readText(file),
        namespace,
        options.namespace,
      );
      for (const { policy: one } of wanted) namespaceForName(one.service, one.namespace);
      if (options.etag !== undefined && wanted.length > 1) {
        throw new MeshError(
          "INVALID_ARGUMENT",
          "--etag works for one policy, but the file has several",
        );
      }
      await withApi(context, options, async ({ policies }) => {
        for (const { policy: one, etag } of wanted) {
          const { etag: expected, ...change } = changeOf(context, options, etag);
          const request = { policy: { ...one, etag: expected, ...SET_BY_SERVER }, ...change };
          printPolicyChange(context, options, "applied", await policies.applyPolicy(request));
        }
      });
    });
}

function addReading(policy: Command, context: CliContext): void {
  addClientOptions(policy.command("list"))
    .description("list the policies in all namespaces, or in the namespace given by --namespace")
    .action(async (options: ConnectionOptions) => {
      const namespace = namespaceOf(context, options) ?? "";
      const listed = await withApi(context, options, ({ policies }) =>
        policies.listPolicies({ namespace }),
      );
      printPolicies(context, options, listed.policies);
    });
  withService(policy.command("get"))
    .description("show the policy of a service")
    .action(async (text: string, options: ConnectionOptions) => {
      const name = parseServiceArgument(context, options, text);
      const found = await withApi(context, options, ({ policies }) => policies.getPolicy(name));
      printPolicy(context, options, found.policy);
    });
  withService(policy.command("history"))
    .description("list the latest revisions of a service's policy, newest first")
    .action(async (text: string, options: ConnectionOptions) => {
      const name = parseServiceArgument(context, options, text);
      const history = await withApi(context, options, ({ policies }) =>
        policies.listPolicyRevisions(name),
      );
      printPolicyHistory(context, options, history.revisions);
    });
}

function addDelete(policy: Command, context: CliContext): void {
  withChange(withService(policy.command("delete"), false))
    .description(
      "delete the policy of a service, so that the policy registered by its instances applies again",
    )
    .action(async (text: string, options: ChangeOptions) => {
      const name = parseServiceArgument(context, options, text);
      const change = changeOf(context, options, "");
      await withApi(context, options, ({ policies }) =>
        policies.deletePolicy({ ...name, ...change }),
      );
      const { dryRun = false } = options;
      const verb = dryRun ? "would delete" : "deleted";
      if (options.output === "json") printJson(context, { ...name, deleted: !dryRun, dryRun });
      else context.terminal.out(`${verb} the policy of ${name.namespace}/${name.service}\n`);
    });
}

function addRollback(policy: Command, context: CliContext): void {
  withChange(withService(policy.command("rollback"), false))
    .description("restore an earlier revision of a service's policy")
    .argument("<revision>", "revision number, as listed by `weir policy history`", parseRevision)
    .action(async (text: string, revision: number, options: ChangeOptions) => {
      const name = parseServiceArgument(context, options, text);
      const change = changeOf(context, options, "");
      const rolledBack = await withApi(context, options, ({ policies }) =>
        policies.rollbackPolicy({ ...name, ...change, revision: BigInt(revision) }),
      );
      printPolicyChange(context, options, "rolled back", rolledBack);
    });
}

function withService(command: Command, hasConnection = true): Command {
  const named = command.argument("<service>", "service name, or NAMESPACE/NAME");
  return hasConnection ? addClientOptions(named) : named;
}

function withChange(command: Command): Command {
  return addClientOptions(command)
    .option(
      "--etag <etag>",
      "make the change only if the policy still has this etag (version tag); `none` requires that no policy exists yet",
    )
    .option("--dry-run", "validate the change on the server without applying it");
}

function changeOf(context: CliContext, options: ChangeOptions, etag: string) {
  return {
    etag: options.etag ?? etag,
    validateOnly: options.dryRun ?? false,
    requestId: context.newId(),
  };
}

export function parseRevision(text: string): number {
  const revision = Number(text);
  if (Number.isSafeInteger(revision) && revision > 0) return revision;
  throw new InvalidArgumentError("Write the number that the history shows.");
}
