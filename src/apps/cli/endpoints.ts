import { type Command, InvalidArgumentError } from "commander";
import type { InstanceListing } from "../../api/control-plane-api.ts";
import type {
  ExternalEndpointSummary,
  ExternalServiceSummary,
} from "../../discovery/core/external-view.ts";
import { formatCountOf } from "../../shared/core/counted.ts";
import { formatDuration } from "../../shared/core/duration-text.ts";
import { formatAddress, type Metadata, NO_METADATA } from "../../shared/core/instance.ts";
import { MeshError } from "../../shared/core/mesh-error.ts";
import {
  describeHealthCheck,
  describeMismatch,
  findInstanceReport,
  type ReportedStatus,
} from "../../shared/core/status-report.ts";
import {
  addClientOptions,
  type ConnectionOptions,
  parseServiceArgument,
  withApi,
} from "./connection.ts";
import type { CliContext } from "./context.ts";
import { UsageError } from "./exit-code.ts";
import { fetchExternalService } from "./external-services.ts";
import { collectPair, formatPairs } from "./filters.ts";
import { printJson } from "./output.ts";
import { fetchOperatorPolicies } from "./policy/operator-policies.ts";
import { showImport } from "./regions/imports.ts";
import { type Column, formatTable } from "./table.ts";
import { waitForHealthyInstances } from "./when-healthy.ts";

interface EndpointsOptions extends ConnectionOptions {
  readonly label?: Metadata;
  readonly wait?: number;
}

const COLUMNS: readonly Column<InstanceListing>[] = [
  { title: "ID", text: ({ instance }) => instance.id },
  { title: "ADDRESS", text: addressOf },
  { title: "STATE", text: ({ state }) => state },
  { title: "WEIGHT", text: ({ effectiveWeight }) => String(effectiveWeight), isNumeric: true },
  { title: "PRIORITY", text: ({ instance }) => String(instance.priority), isNumeric: true },
  {
    title: "LEASE",
    text: ({ leaseRemainingMs }) =>
      leaseRemainingMs < 0 ? "overdue" : formatDuration(leaseRemainingMs),
    isNumeric: true,
  },
  { title: "METADATA", text: ({ instance }) => formatPairs(instance.metadata) },
];

const EXTERNAL_COLUMNS: readonly Column<ExternalEndpointSummary>[] = [
  { title: "ADDRESS", text: ({ address }) => address },
  { title: "TLS", text: ({ isTls }) => (isTls ? "yes" : "no") },
  { title: "WEIGHT", text: ({ weight }) => String(weight), isNumeric: true },
  { title: "PRIORITY", text: ({ priority }) => String(priority), isNumeric: true },
  { title: "METADATA", text: ({ metadata }) => formatPairs(new Map(Object.entries(metadata))) },
];

export function defineEndpoints(command: Command, context: CliContext): void {
  addClientOptions(command)
    .argument("<service>", "service name, or NAMESPACE/NAME")
    .option(
      "-l, --label <key=value>",
      "show only instances with this metadata label; repeatable",
      collectPair,
    )
    .option(
      "--wait <count>",
      "wait up to a minute until this number of instances is healthy",
      countOf,
    )
    .action(async (text: string, options: EndpointsOptions) => {
      const { namespace, service } = parseServiceArgument(context, options, text);
      if (!(await showImport(context, options, { namespace, service })))
        await showLocal(context, options, { namespace, service });
    });
}

async function showLocal(
  context: CliContext,
  options: EndpointsOptions,
  { namespace, service }: { readonly namespace: string; readonly service: string },
): Promise<void> {
  const label = options.label ?? NO_METADATA;
  let external: ExternalServiceSummary | undefined;
  const { list, decided, reported } = await withApi(context, options, async (api) => {
    const fetchReported = () => api.status.getReportedStatus({ namespace, service });
    const list = await waitForHealthyInstances(context.clock, options.wait ?? 0, async () => {
      const request = { namespace, service, metadata: label };
      const { instances } = await api.registry.listInstances(request);
      external = await fetchExternalService(api, request);
      if (external && options.wait)
        throw new UsageError(
          `${namespace}/${service} is an ExternalService, whose health Weir does not check; omit --wait`,
        );
      return instances;
    }).catch(async (error: unknown) => {
      if (
        error instanceof MeshError &&
        error.code === "SERVICE_NOT_FOUND" &&
        options.output !== "json"
      )
        sayProblems(context, [], await fetchReported());
      throw error;
    });
    return {
      list,
      decided: await fetchOperatorPolicies(api, namespace),
      reported: await fetchReported(),
    };
  });
  const operatorPolicy = decided.of({ namespace, service }) ?? null;
  if (external !== undefined && list.length === 0)
    return printExternal(context, options, external, operatorPolicy);
  if (external !== undefined)
    context.terminal.say("agents call the ExternalService of this name instead of these instances");
  if (options.output === "json") {
    const endpoints = list.map((listing) => asJson(listing, reported));
    const closedPorts = reported?.closedPorts ?? [];
    printJson(context, {
      namespace,
      service,
      operatorPolicy,
      endpoints,
      ...(closedPorts.length > 0 && { closedPorts }),
    });
    return;
  }
  if (list.length > 0) {
    context.terminal.out(formatTable(COLUMNS, list, context.terminal.hasColours));
    if (operatorPolicy !== null) {
      context.terminal.say(`balanced by ${operatorPolicy}, as set by an operator`);
    }
  } else {
    const which = label.size > 0 ? ` with ${formatPairs(label)}` : "";
    context.terminal.say(`${namespace}/${service} has no instances${which}`);
  }
  sayProblems(context, list, reported);
}

function printExternal(
  context: CliContext,
  { output, label = NO_METADATA }: EndpointsOptions,
  { namespace, name: service, protocol, endpoints: all }: ExternalServiceSummary,
  operatorPolicy: string | null,
): void {
  const { terminal } = context;
  const endpoints = all.filter(({ metadata }) =>
    [...label].every(([key, value]) => metadata[key] === value),
  );
  if (output === "json") {
    printJson(context, {
      namespace,
      service,
      operatorPolicy,
      isExternal: true,
      protocol,
      endpoints,
    });
    return;
  }
  terminal.out(formatTable(EXTERNAL_COLUMNS, endpoints, terminal.hasColours));
  terminal.say(`${namespace}/${service} is an ExternalService, whose health Weir does not check`);
}

/** Prints the problems that agents report about the listed instances and about calls to the service. */
function sayProblems(
  { terminal }: CliContext,
  list: readonly InstanceListing[],
  reported: ReportedStatus | undefined,
): void {
  for (const { instance } of list) {
    const { healthCheck, protocolMismatch } = findInstanceReport(reported, instance) ?? {};
    if (instance.health === "unhealthy" && healthCheck?.isPassing === false)
      terminal.say(`${instance.id} is unhealthy: ${describeHealthCheck(healthCheck)}`);
    if (protocolMismatch !== undefined)
      terminal.say(
        `${instance.id} is registered as HTTP, but its ${describeMismatch(protocolMismatch)}; register it with --protocol tcp`,
      );
  }
  for (const { agentId, address, reason } of reported?.closedPorts ?? [])
    terminal.say(`agent ${agentId} refuses connections at ${address}: ${reason}`);
  for (const { service, count, source } of reported?.unknownNames ?? [])
    terminal.say(
      `${formatCountOf(count, "call")} to ${service} failed recently${source && `; one caller is ${source}`}`,
    );
}

function countOf(text: string): number {
  if (!/^[1-9][0-9]{0,5}$/.test(text))
    throw new InvalidArgumentError("Write a whole number from 1.");
  return Number(text);
}

function addressOf({ instance }: InstanceListing): string {
  return formatAddress(instance.address, instance.ports[0]?.port ?? 0);
}

/** The JSON output format is stable. */
function asJson(listing: InstanceListing, reported: ReportedStatus | undefined): object {
  const { instance, registeredAtMs } = listing;
  const { healthCheck, protocolMismatch } = findInstanceReport(reported, instance) ?? {};
  return {
    id: instance.id,
    registrationId: instance.registrationId,
    generation: instance.generation,
    address: addressOf(listing),
    ports: instance.ports,
    state: listing.state,
    health: instance.health,
    healthCheck,
    protocolMismatch,
    isDraining: listing.isDraining,
    weight: instance.weight,
    effectiveWeight: listing.effectiveWeight,
    priority: instance.priority,
    locality: instance.locality,
    metadata: Object.fromEntries(instance.metadata),
    leaseMs: instance.leaseMs,
    leaseRemainingMs: Math.round(listing.leaseRemainingMs),
    sessionId: listing.sessionId,
    ...(instance.registeredBy && { registeredBy: instance.registeredBy }),
    registeredAt: registeredAtMs === 0 ? null : new Date(registeredAtMs).toISOString(),
  };
}
