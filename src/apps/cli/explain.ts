import type { Command } from "commander";
import { z } from "zod";
import type { ApiResponse } from "../../api/control-plane-api.ts";
import { explainBackupMove, type ServiceExplanation } from "../../api/service-explanation.ts";
import type { ExplainRouteResponse } from "../../gen/weir/v1/route.ts";
import { formatAddress } from "../../shared/core/instance.ts";
import { serviceKey } from "../../shared/core/names.ts";
import { addAgentOption, fetchAgentPage } from "./ask-agent.ts";
import {
  addClientOptions,
  type ConnectionOptions,
  parseServiceArgument,
  withApi,
} from "./connection.ts";
import type { CliContext } from "./context.ts";
import { UsageError } from "./exit-code.ts";
import { backupMoveNotes, explanationNotes, explanationTable } from "./explanation-text.ts";
import { fetchExternalService } from "./external-services.ts";
import { printJson } from "./output.ts";
import { ignoreLookupError } from "./resources/idle-guards.ts";
import {
  addRequestFlags,
  type ExplainRequestFlags,
  fetchRouteExplanation,
  hasRequestFlags,
  routeExplanationJson,
  routeExplanationText,
} from "./routes/explain-route.ts";

interface ExplainOptions extends ConnectionOptions, ExplainRequestFlags {
  /** The key for the hashing policy. Not named `--key`, which is the private key file in every command. */
  readonly client?: string;
  readonly agent?: string;
}

const PAGE: z.ZodType<ServiceExplanation> = z.object({
  service: z.string(),
  policy: z.string(),
  hashOn: z.string().nullable(),
  session: z.string().nullable(),
  list: z.object({
    source: z.enum(["replica", "disk"]),
    replicaId: z.string(),
    ageMs: z.number().nullable(),
    problem: z.string(),
  }),
  picks: z.number(),
  failoverTargets: z.array(z.string()).optional(),
  backupMoves: z
    .array(
      z.object({
        agentId: z.string(),
        isAtBackup: z.boolean(),
        left: z.object({ to: z.string(), evidence: z.string(), ageMs: z.number() }),
        returned: z.object({ evidence: z.string(), ageMs: z.number() }).nullable(),
      }),
    )
    .optional(),
  endpoints: z.array(
    z.object({
      id: z.string(),
      address: z.string(),
      state: z.enum(["healthy", "unhealthy", "suspect", "draining", "external"]),
      weight: z.number(),
      priority: z.number(),
      probability: z.number(),
      reason: z.object({ by: z.string(), why: z.string() }).nullable(),
      ejection: z
        .object({ why: z.string(), forMs: z.number(), endsInMs: z.number().nullable() })
        .nullable(),
      measured: z
        .object({
          inFlight: z.number(),
          responseMs: z.number().nullable(),
          responseAgeMs: z.number().nullable(),
          successRate: z.number(),
        })
        .nullable(),
      report: z
        .object({
          inFlight: z.number(),
          idleMs: z.number(),
          errorRate: z.number(),
          ageMs: z.number(),
          isUsed: z.boolean(),
        })
        .nullable(),
    }),
  ),
});

export function defineExplain(command: Command, context: CliContext): void {
  addAgentOption(
    addRequestFlags(addClientOptions(command)),
    "query the agent at this admin address, to include the agent's live statistics",
  )
    .argument("<service>", "service name, or NAMESPACE/NAME")
    .option(
      "--client <key>",
      "value that the source_hash balancing policy hashes: a client address, header value or cookie value",
    )
    .action(async (text: string, options: ExplainOptions) => {
      if (options.client === "") {
        throw new UsageError("--client is empty: write what source_hash uses, such as an address");
      }
      if (hasRequestFlags(options) && options.agent !== undefined) {
        throw new UsageError(
          "--agent shows an agent's endpoints; leave it out to explain a request",
        );
      }
      const [explanation, route] = await ask(context, options, text);
      if (options.output === "table") print(context, options, explanation, route);
      else
        printJson(context, {
          ...explanation,
          ...(route && { route: routeExplanationJson(route) }),
        });
    });
}

function print(
  { terminal }: CliContext,
  options: ExplainOptions,
  explanation: ServiceExplanation,
  route: ExplainRouteResponse | undefined,
): void {
  if (route !== undefined) terminal.out(routeExplanationText(route, terminal.hasColours));
  for (const note of backupMoveNotes(explanation, options)) terminal.say(note);
  // A route rule handles the described request, so the table of service-wide traffic shares would be misleading.
  if (route?.steps.length && hasRequestFlags(options)) return;
  if (route?.steps.length)
    terminal.out("\nwithout the Route, the instances would get these shares:\n");
  if (explanation.endpoints.length > 0) {
    terminal.out(explanationTable(explanation, terminal.hasColours));
  }
  for (const note of explanationNotes(explanation, options)) terminal.say(note);
}

async function ask(
  context: CliContext,
  options: ExplainOptions,
  text: string,
): Promise<[ServiceExplanation, ExplainRouteResponse?]> {
  const { client, agent } = options;
  const { namespace, service } = parseServiceArgument(context, options, text);
  if (agent === undefined) {
    return withApi(context, options, async (api) => {
      const response = await api.discovery.explain({ namespace, service, key: client ?? "" });
      // This call needs the `list` permission. The rest is useful without it.
      const reported = await api.status
        .getReportedStatus({ namespace, service })
        .catch((error) => void ignoreLookupError(error));
      const backupMoves = (reported?.backupMoves ?? []).flatMap(({ agentId, move }) =>
        move === undefined ? [] : explainBackupMove(agentId, move, context.clock.wallMs()),
      );
      const explanation = {
        ...explanationOf(serviceKey(namespace, service), response),
        ...(backupMoves.length > 0 && { backupMoves }),
      };
      const route = await fetchRouteExplanation(api, { namespace, service }, options);
      const isEmpty =
        response.endpoints.length === 0 && !(route?.steps.length && hasRequestFlags(options));
      if (isEmpty && (await fetchExternalService(api, { namespace, service })))
        throw new UsageError(
          `${namespace}/${service} is an ExternalService, which only its callers can explain; add --agent HOST:PORT`,
        );
      return route && (route.steps.length > 0 || hasRequestFlags(options))
        ? [explanation, route]
        : [explanation];
    });
  }
  const query = new URLSearchParams({ service: serviceKey(namespace, service) });
  if (client !== undefined) query.set("key", client);
  return [await fetchAgentPage(context, options, agent, `/explain?${query}`, PAGE)];
}

function explanationOf(
  service: string,
  response: ApiResponse<"discovery", "explain">,
): ServiceExplanation {
  const { policy, picks, weights, replicaId, failoverTargets } = response;
  const problem = response.settled ? "" : "it may still lack instances: it has not settled yet";
  return {
    service,
    policy,
    hashOn: response.hashOn || null,
    session: response.session || null,
    list: { source: "replica", replicaId, ageMs: null, problem },
    picks,
    weights,
    ...(failoverTargets.length > 0 && { failoverTargets }),
    endpoints: response.endpoints.map(({ endpoint, reason, why, ...explained }) => ({
      id: endpoint.id,
      address: formatAddress(endpoint.address, endpoint.ports[0]?.port ?? 0),
      state: endpoint.state,
      weight: endpoint.weight,
      weightSource: explained.weightSource,
      weightWhy: explained.weightWhy,
      priority: endpoint.priority,
      probability: explained.probability,
      reason: reason === "" ? null : { by: reason, why },
      ejection: null,
      measured: null,
      report: null,
    })),
  };
}
