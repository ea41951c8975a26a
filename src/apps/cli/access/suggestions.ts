/** Derives Access resources from the callers that a replica has seen. */
import type { ServiceCallers } from "../../../api/callers.ts";
import type { ApiResponse, ControlPlaneApi } from "../../../api/control-plane-api.ts";
import { ACCESS_KIND, callerPattern } from "../../../identity/core/access-rules.ts";
import { type GrpcMethod, grpcMethodAt } from "../../../identity/core/grpc-methods.ts";
import { serviceKey } from "../../../shared/core/names.ts";

interface SuggestedRule {
  readonly callers: readonly string[];
  readonly grpc?: readonly GrpcMethod[];
}

interface Suggestion {
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
  readonly spec: {
    readonly mode?: string;
    readonly audit?: true;
    readonly allow: readonly SuggestedRule[];
  };
}

/** Asks again for each service that gets a suggestion, because a list of services omits the gRPC methods. */
export async function listCallersWithMethods(
  { admin }: ControlPlaneApi,
  request: { readonly namespace: string; readonly service: string },
): Promise<ApiResponse<"admin", "listCallers">> {
  const listed = await admin.listCallers(request);
  if (request.service !== "") return listed;
  const services: ServiceCallers[] = [];
  for (const one of listed.services) {
    const { namespace, service, callers } = one;
    if (hasOwnRules(one) || callers.length === 0) services.push(one);
    else services.push(...(await admin.listCallers({ namespace, service })).services);
  }
  return { ...listed, services };
}

function hasOwnRules({ hasRules, isClosedByDefault }: ServiceCallers): boolean {
  return hasRules && !isClosedByDefault;
}

export function suggestAccess(
  one: ServiceCallers,
  say: (line: string) => void,
): Suggestion | undefined {
  const { namespace, service: name, mode } = one;
  const key = serviceKey(namespace, name);
  const allowed = one.callers.filter(({ sinceAllowedMs }) => sinceAllowedMs !== undefined);
  const ids = allowed.filter(({ id }) => id !== "");
  if (hasOwnRules(one)) {
    // Suggest no Access resource here: it would replace the existing method and path rules, and allow more calls.
    const missing = ids
      .filter(({ audited }) => audited > 0)
      .map(({ id }) => callerPattern(id, key));
    say(
      `${key} has rules already${missing.length > 0 ? `; they would refuse ${missing.join(", ")}` : ""}`,
    );
    return undefined;
  }
  if (ids.length < allowed.length)
    say(
      `${key} has callers without an identity, which these rules leave out: \`weir access callers ${key}\` lists them`,
    );
  if (ids.length === 0) return undefined;
  const byMethods = Map.groupBy(ids, ({ grpcPaths }) => grpcPaths.join());
  const allow = [...byMethods]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([, those]): SuggestedRule => {
      const callers = those.map(({ id }) => callerPattern(id, key)).sort();
      const grpc = those[0]?.grpcPaths.flatMap((path) => grpcMethodAt(path) ?? []) ?? [];
      return { callers, ...(grpc.length > 0 && { grpc }) };
    });
  // Audit mode would open a service that the mesh already denies to every caller.
  const isDenied = one.isClosedByDefault && !one.isAudit;
  const spec = { ...(mode && { mode }), ...(!isDenied && { audit: true as const }), allow };
  return { kind: ACCESS_KIND, namespace, name, spec };
}

/** Strings are JSON-quoted, so that YAML cannot read them as another type. */
export function suggestionAsYaml({ kind, namespace, name, spec }: Suggestion): string {
  const quoted = (text: string | undefined): string => JSON.stringify(text);
  return [
    `kind: ${kind}`,
    `namespace: ${quoted(namespace)}`,
    `name: ${quoted(name)}`,
    "spec:",
    ...(spec.mode ? [`  mode: ${quoted(spec.mode)}`] : []),
    ...(spec.audit ? ["  audit: true"] : []),
    "  allow:",
    ...spec.allow.flatMap(({ callers, grpc }) => [
      `    - callers: [${callers.map((caller) => quoted(caller)).join(", ")}]`,
      ...(grpc ? ["      grpc:"] : []),
      ...(grpc ?? []).map(
        ({ service, method }) =>
          `        - { service: ${quoted(service)}, method: ${quoted(method)} }`,
      ),
    ]),
    "",
  ].join("\n");
}
