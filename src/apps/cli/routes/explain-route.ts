import { type Command, InvalidArgumentError } from "commander";
import type { ControlPlaneApi } from "../../../api/control-plane-api.ts";
import type { ExplainRouteResponse, RouteBackend, RouteStep } from "../../../gen/weir/v1/route.ts";
import { ignoreMeshError } from "../../../shared/core/mesh-error.ts";
import { type Column, formatTable, printable } from "../table.ts";

export interface ExplainRequestFlags {
  readonly method?: string;
  readonly path?: string;
  readonly header?: ReadonlyMap<string, string>;
  readonly from?: string;
  readonly client?: string;
}

export function addRequestFlags(command: Command): Command {
  return command
    .option(
      "--path <path>",
      "path and query of the request, or /SERVICE/METHOD for a gRPC call",
      parsePath,
    )
    .option("--method <method>", "HTTP method of the request (default: GET)", (text) =>
      text.toUpperCase(),
    )
    .option(
      "-H, --header <name:value>",
      "header of the request, which may be the Host header; repeatable",
      collectHeader,
    )
    .option("--from <service>", "name of the service that sends the request");
}

export function hasRequestFlags({ method, path, header, from }: ExplainRequestFlags): boolean {
  return (method ?? path ?? header ?? from) !== undefined;
}

/** @returns `undefined` if the server cannot explain routes and the user described no request, as with `--path` */
export function fetchRouteExplanation(
  api: ControlPlaneApi,
  name: { readonly namespace: string; readonly service: string },
  options: ExplainRequestFlags,
): Promise<ExplainRouteResponse | undefined> {
  const { method = "", path = "", header, from: caller = "", client: clientAddress = "" } = options;
  const request = { ...name, method, path, headers: new Map(header), caller, clientAddress };
  const response = api.routes.explainRoute(request);
  if (hasRequestFlags(options)) return response;
  // The endpoints can still be explained without routes.
  return response.catch(ignoreMeshError("SERVICE_NOT_FOUND", "PERMISSION_DENIED"));
}

export function routeExplanationJson({ steps, ...rest }: ExplainRouteResponse): object {
  return {
    steps: steps.map((step) => ({ ...step, spec: JSON.parse(step.spec) as unknown })),
    ...rest,
  };
}

const COLUMNS: readonly Column<RouteBackend & { readonly isChosen: boolean }>[] = [
  { title: "BACKEND", text: ({ name }) => name },
  {
    title: "SHARE",
    text: ({ percent, fallback }) => (fallback ? "fallback" : `${percent} %`),
    isNumeric: true,
  },
  {
    title: "HEALTHY",
    text: ({ healthyCount, external }) => (external ? "external" : `${healthyCount}`),
    isNumeric: true,
  },
  { title: "TAKES IT", text: ({ isChosen }) => (isChosen ? "yes" : "") },
];

export function routeExplanationText(
  { steps, path, redirect }: ExplainRouteResponse,
  hasColours: boolean,
): string {
  if (steps.length === 0) return "the service has no rules: any instance may take the request\n";
  const end =
    redirect === "" ? `the instance gets the path ${path}` : `the response is ${redirect}`;
  return `${steps.map((step) => stepText(step, hasColours)).join("")}${printable(end)}\n`;
}

function stepText(
  { service, rule, spec, backends, chosen }: RouteStep,
  hasColours: boolean,
): string {
  const { name: _, backends: __, ...fields } = JSON.parse(spec) as Record<string, unknown>;
  const lines = [
    rule === "default" ? `${service}: no rule matches` : `${service}: rule ${rule}`,
    ...Object.entries(fields).map(([field, value]) => `  ${field}: ${JSON.stringify(value)}`),
  ];
  const rows = backends.map((backend) => ({ ...backend, isChosen: backend.name === chosen }));
  const isElsewhere = chosen !== "" && !rows.some(({ isChosen }) => isChosen);
  const rest = isElsewhere
    ? printable(`none of these has a healthy instance, so ${chosen} takes it`)
    : "";
  const shares = rows.length === 0 ? "" : formatTable(COLUMNS, rows, hasColours);
  return `${lines.map(printable).join("\n")}\n${shares}${rest && `${rest}\n`}`;
}

function parsePath(text: string): string {
  if (text.startsWith("/")) return text;
  throw new InvalidArgumentError("Start it with a slash, like /orders/7?full=1.");
}

function collectHeader(
  text: string,
  former: ExplainRequestFlags["header"] = new Map(),
): Map<string, string> {
  const colon = text.indexOf(":");
  if (colon <= 0) throw new InvalidArgumentError('Write it as NAME:VALUE, like "x-user: ann".');
  const name = text.slice(0, colon).trim().toLowerCase();
  const values = [former.get(name) ?? [], text.slice(colon + 1).trim()].flat();
  return new Map([...former, [name, values.join(", ")]]);
}
