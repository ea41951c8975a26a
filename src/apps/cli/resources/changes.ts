import { type Command, Option } from "commander";
import type { ControlPlaneApi } from "../../../api/control-plane-api.ts";
import { abbreviateList } from "../../../diagnosis/rule.ts";
import type { PendingAgent } from "../../../gen/weir/v1/registry.ts";
import type { Resource, ResourceChange } from "../../../gen/weir/v1/resource.ts";
import type { CallerDifference } from "../../../gen/weir/v1/route.ts";
import { ROUTE_KIND } from "../../../routing/core/route-spec.ts";
import { formatCountOf } from "../../../shared/core/counted.ts";
import { serviceKey } from "../../../shared/core/names.ts";
import type { ResourceName } from "../../../shared/core/resource.ts";
import {
  type BypassReport,
  findBypasses,
  formatBypasses,
  restrictedScopes,
} from "../access/bypasses.ts";
import {
  addClientOptions,
  type ConnectionOptions,
  parseServiceArgument,
  shortNameNamespace,
} from "../connection.ts";
import type { CliContext } from "../context.ts";
import { parseDeadline } from "../drain-wait.ts";
import { EXIT } from "../exit-code.ts";
import { printJson } from "../output.ts";
import { type Column, formatTable, printable } from "../table.ts";
import type { CommandExitStatus } from "../verdict.ts";
import { type DesiredResource, MAX_FILES_MIB, parseResources } from "./documents.ts";
import { externalServiceWarnings } from "./external-warnings.ts";
import { ineffectiveProtectionWarnings } from "./idle-guards.ts";
import { regionWarnings } from "./region-warnings.ts";
import { reviewAtReplicas } from "./replica-review.ts";
import { type SplitShares, splitSharesOf } from "./route-shares.ts";

const WAITS_AT_ONCE = 16;

/** Added to the wait deadline to get the RPC timeout, so that the server's response can still arrive. */
const WAIT_GRACE_MS = 5_000;

export interface ResourceWriteOptions extends ConnectionOptions {
  readonly dryRun?: boolean;
  readonly wait?: boolean;
  readonly deadline: number;
}

/** An agent or replica that has not yet received a resource update. */
interface Pending extends Pick<PendingAgent, "agentId" | "detail"> {
  readonly resource: string;
}

const PENDING_COLUMNS: readonly Column<Pending>[] = [
  { title: "RESOURCE", text: ({ resource }) => resource },
  { title: "AGENT", text: ({ agentId }) => agentId },
  { title: "DETAIL", text: ({ detail }) => detail },
];

export function addChangeOptions(command: Command): Command {
  const deadline = new Option(
    "--deadline <duration>",
    "maximum time to wait for the agents, up to 10m; implies --wait",
  );
  return addClientOptions(command)
    .option("--dry-run", "validate the change on the server without applying it")
    .addOption(
      new Option("--wait", "wait until every agent has received the change").conflicts("dryRun"),
    )
    .addOption(
      deadline
        .argParser(parseDeadline)
        .default(30_000, "30s")
        .implies({ wait: true })
        .conflicts("dryRun"),
    );
}

export function parseResourceArguments(
  context: CliContext,
  options: ConnectionOptions,
  kind: string,
  text: string,
): ResourceName {
  const { namespace, service } = parseServiceArgument(context, options, text);
  return { kind, namespace, name: service };
}

export async function readDesiredResources(
  context: CliContext,
  api: ControlPlaneApi,
  options: ConnectionOptions,
  paths: readonly string[],
): Promise<DesiredResource[]> {
  const files = await Promise.all(paths.map((path) => context.readDocuments(path, MAX_FILES_MIB)));
  const { kinds } = await api.resources.listResourceKinds({});
  return parseResources(
    files.flat(),
    kinds,
    shortNameNamespace(context, options),
    options.namespace,
  );
}

/** Formats a resource name, such as `Policy default/orders`. */
export function resourceLabel(resource: Pick<Resource, "name"> | undefined): string {
  const { kind = "", namespace = "", name = "" } = resource?.name ?? {};
  return printable(`${kind} ${serviceKey(namespace, name)}`);
}

export function describeResourceChange({ resource, formerSpec }: ResourceChange): string {
  if (resource?.spec === formerSpec) return "unchanged";
  if (formerSpec === "") return "created";
  return resource?.spec === "" ? "deleted" : "changed";
}

/** Prints the changes and any warnings. With `--wait`, waits until the agents have received the changes. */
export async function reportResourceChanges(
  { context, verdict }: { readonly context: CliContext; readonly verdict: CommandExitStatus },
  api: ControlPlaneApi,
  options: ResourceWriteOptions,
  changes: readonly ResourceChange[],
): Promise<void> {
  const { terminal } = context;
  const isJson = options.output === "json";
  for (const change of isJson ? [] : changes) printChange(context, change, options);
  const stored = changes.flatMap(({ resource }) => resource ?? []);
  const review = await reviewAtReplicas(context, api, options, stored);
  const warnings = [
    ...(await ineffectiveProtectionWarnings(api, stored)),
    ...(await externalServiceWarnings(api, stored)),
    ...(await regionWarnings(api, stored)),
    ...stored.flatMap((one) =>
      sharesOf(one).flatMap(({ warning }) => (warning ? `${resourceLabel(one)}, ${warning}` : [])),
    ),
    ...review.warnings,
  ];
  for (const warning of isJson ? [] : warnings) terminal.say(`warning: ${printable(warning)}`);
  const waited = options.wait
    ? {
        ...(await waitFor(context, api, changes, options.deadline)),
        ...(await findBypasses(context, api, restrictedScopes(stored))),
      }
    : undefined;
  if (waited?.bypasses.length) verdict.exitCode = EXIT.failed;
  if (waited?.pending.length) verdict.exitCode = EXIT.timeout;
  if (isJson) {
    const resources = changes.map((change) => {
      const { name, revision = 0n, etag } = change.resource ?? {};
      return { ...name, outcome: describeResourceChange(change), revision: Number(revision), etag };
    });
    printJson(context, { dryRun: options.dryRun ?? false, resources, warnings, ...waited });
  } else if (waited) printDelivery(context, waited, review.differences);
}

function printDelivery(
  { terminal }: CliContext,
  waited: Delivery & BypassReport,
  differences: readonly CallerDifference[],
): void {
  const { pending, agentCount, bypasses } = waited;
  if (pending.length > 0) {
    terminal.out(formatTable(PENDING_COLUMNS, pending, terminal.hasColours));
    terminal.say("the change is stored, but these did not have it at the deadline");
  } else terminal.out(`${describeDelivery(agentCount, differences)}\n`);
  if (bypasses.length > 0) terminal.out("callers that are refused may still get in:\n");
  terminal.out(formatBypasses(waited));
}

function printChange(
  { terminal }: CliContext,
  change: ResourceChange,
  { dryRun }: ResourceWriteOptions,
): void {
  const suffix = dryRun ? "dry run" : `revision ${change.resource?.revision}`;
  terminal.out(`${resourceLabel(change.resource)} ${describeResourceChange(change)} (${suffix})\n`);
  for (const { text } of sharesOf(change.resource)) terminal.say(`  ${printable(text)}`);
}

function sharesOf(resource: ResourceChange["resource"]): SplitShares[] {
  const isRoute = resource?.name?.kind === ROUTE_KIND && resource.spec !== "";
  return isRoute ? splitSharesOf(JSON.parse(resource.spec)) : [];
}

/** Callers also acknowledge the settings that they ignore, so a delivered change may not be in force everywhere. */
function describeDelivery(agentCount: number, differences: readonly CallerDifference[]): string {
  const delivered = `every agent has it (${formatCountOf(agentCount, "agent")})`;
  const callers = new Set(differences.flatMap(({ minor, subject }) => (minor ? [] : subject)));
  if (callers.size === 0) return delivered;
  return `${delivered}, but it is not fully applied by ${printable(abbreviateList([...callers]))}; see the warnings`;
}

interface Delivery {
  readonly pending: readonly Pending[];
  /** The highest agent count of any resource. */
  readonly agentCount: number;
}

/** Waits for agents to receive the changes. */
async function waitFor(
  { clock }: CliContext,
  { resources }: ControlPlaneApi,
  changes: readonly ResourceChange[],
  deadlineMs: number,
): Promise<Delivery> {
  const endMs = clock.nowMs() + deadlineMs;
  const queue = changes.flatMap(({ resource }) => resource ?? []).values();
  const result = { pending: [] as Pending[], agentCount: 0 };
  const work = async (): Promise<void> => {
    for (const resource of queue) {
      const leftMs = Math.max(0, Math.round(endMs - clock.nowMs()));
      const deadline = {
        seconds: BigInt(Math.floor(leftMs / 1_000)),
        nanos: (leftMs % 1_000) * 1e6,
      };
      const request = { name: resource.name, revision: resource.revision, deadline };
      const { pending, agentCount } = await resources.waitForResource(
        request,
        leftMs + WAIT_GRACE_MS,
      );
      result.agentCount = Math.max(result.agentCount, agentCount);
      for (const { agentId, detail } of pending)
        result.pending.push({ resource: resourceLabel(resource), agentId, detail });
    }
  };
  await Promise.all(Array.from({ length: WAITS_AT_ONCE }, work));
  return result;
}
