import type { ApplyPolicyResponse, Policy, PolicyRevision } from "../../../gen/weir/v1/policy.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import type { ConnectionOptions } from "../connection.ts";
import type { CliContext } from "../context.ts";
import { printJson } from "../output.ts";
import { type Column, formatTable, printable } from "../table.ts";
import { xdsLimitationNotes } from "./policy-departures.ts";

type Row = ReturnType<typeof asJson>;

const COLUMNS: readonly Column<Row>[] = [
  { title: "NAMESPACE", text: ({ namespace }) => namespace },
  { title: "SERVICE", text: ({ service }) => service },
  { title: "BALANCING", text: ({ balancing }) => balancing },
  { title: "REVISION", text: ({ revision }) => String(revision), isNumeric: true },
  { title: "CHANGED", text: ({ changedAt }) => changedAt },
  { title: "BY", text: ({ changedBy }) => changedBy },
];

const HISTORY_COLUMNS: readonly Column<Row>[] = [
  { title: "REVISION", text: ({ revision }) => String(revision), isNumeric: true },
  { title: "CHANGED", text: ({ changedAt }) => changedAt },
  { title: "BY", text: ({ changedBy }) => changedBy },
  { title: "BALANCING", text: ({ balancing, deleted }) => (deleted ? "(deleted)" : balancing) },
];

export function printPolicies(
  context: CliContext,
  { output }: ConnectionOptions,
  listed: readonly Policy[],
): void {
  const { terminal } = context;
  const policies = listed.map((policy) => asJson(policy));
  if (output === "json") printJson(context, { policies });
  else if (policies.length > 0) terminal.out(formatTable(COLUMNS, policies, terminal.hasColours));
  else terminal.say("no policies are set: each service is balanced as its instances ask for");
}

/** Prints a policy in the format of `weir policy apply`. The included etag lets `apply` detect concurrent edits. */
export function printPolicy(
  context: CliContext,
  { output }: ConnectionOptions,
  found: Policy | undefined,
): void {
  const policy = asJson(found);
  if (output === "json") printJson(context, policy);
  else {
    const { namespace, service, balancing, etag } = policy;
    const fields = { namespace, service, balancing, etag };
    const lines = Object.entries(fields).map(([name, value]) => `${name}: ${printable(value)}\n`);
    context.terminal.out(lines.join(""));
  }
}

export function printPolicyHistory(
  context: CliContext,
  { output }: ConnectionOptions,
  history: readonly PolicyRevision[],
): void {
  const { terminal } = context;
  const revisions = history.map(({ policy, deleted }) => asJson(policy, deleted));
  if (output === "json") printJson(context, { revisions });
  else terminal.out(formatTable(HISTORY_COLUMNS, revisions, terminal.hasColours));
}

export function printPolicyChange(
  context: CliContext,
  options: ConnectionOptions & { readonly dryRun?: boolean },
  verb: string,
  { policy: changed, warning }: ApplyPolicyResponse,
): void {
  const policy = asJson(changed);
  const { terminal } = context;
  if (warning !== "") terminal.say(`note: ${printable(warning)}`);
  for (const note of xdsLimitationNotes(policy.balancing)) {
    terminal.say(`note: ${printable(`${policy.namespace}/${policy.service}`)} by xDS: ${note}`);
  }
  if (options.output === "json") {
    printJson(context, policy);
    return;
  }
  const name = printable(`${policy.namespace}/${policy.service}: ${policy.balancing}`);
  terminal.out(
    options.dryRun ? `valid: ${name}\n` : `${verb} ${name} (revision ${policy.revision})\n`,
  );
}

/** @throws MeshError PROTOCOL_VIOLATION for a response without a policy. */
function asJson(policy: Policy | undefined, deleted = false) {
  if (policy === undefined)
    throw new MeshError("PROTOCOL_VIOLATION", "the control plane's response lacks a policy");
  const { namespace, service, balancing, etag, changedBy } = policy;
  const revision = Number(policy.revision);
  const changedAt = policy.changedAt?.toISOString() ?? "";
  return { namespace, service, balancing, etag, revision, changedAt, changedBy, deleted };
}
