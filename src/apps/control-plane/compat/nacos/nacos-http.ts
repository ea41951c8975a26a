import type { RegistryService } from "../../../../api/registry-service.ts";
import type { ListReader } from "../../../../drains/list-reader.ts";
import type { LeaseKey } from "../../../../registry/core/registry.ts";
import { parseRequest } from "../../../../shared/config/parse-request.ts";
import { checkJsonLimits } from "../../../../shared/core/json-limits.ts";
import { ignoreMeshError } from "../../../../shared/core/mesh-error.ts";
import type { RegistrationId } from "../../../../shared/core/names.ts";
import { parseJsonOrUndefined } from "../../../../shared/core/parse-json.ts";
import { invalidArgument } from "../../../../shared/core/violations.ts";
import type { HttpAnswer } from "../../../../shared/http/http-answer.ts";
import type { Principal } from "../../../../shared/listener/authorizer.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import type { RegistryHttpHandler } from "../http/registry-http.ts";
import { longPollServiceViews, readingServices } from "../named-services.ts";
import { listServiceNames } from "./answers.ts";
import { buildNacosServiceInfo, nacosInstanceId, registrationOf } from "./instances.ts";
import { asNacosCaller } from "./nacos-api.ts";
import {
  DEFAULT_GROUP,
  type NacosName,
  nacosServiceCandidates,
  serviceForNacosName,
} from "./names.ts";
import { instanceRequest, listRequest, type NacosInstance } from "./requests.ts";

/** The heartbeat interval: a third of the lease, as in Nacos. */
const BEAT_MS = 5_000;

/** The polling interval for HTTP clients. Polling replaces the UDP pushes that Nacos sends. */
const POLL_MS = 1_000;

/** Source: alibaba/nacos, NamingResponseCode. */
const [RENEWED, REGISTER_AGAIN] = [10_200, 20_404];

const OK: HttpAnswer = { status: 200, body: "ok" };

const LOGIN_PATH = /^(nacos\/)?(v1\/auth\/(users\/)?login|v3\/auth\/user\/login)$/;

/** Clients with a password log in before anything else. The token grants nothing, because the port's identity has the rights. */
const LOGGED_IN = json({ accessToken: "unused", tokenTtl: 18_000, globalAdmin: false });

interface Call {
  readonly registry: RegistryService;
  readonly clock: Clock;
  readonly caller: Principal;
  readonly reader: ListReader;
  readonly signal: AbortSignal;
  readonly name: NacosName;
  readonly parameters: Readonly<Record<string, string>>;
}

const ROUTES = new Map<string, (call: Call) => HttpAnswer | Promise<HttpAnswer>>([
  ["POST instance", (call) => register(call, instanceIn(call))],
  ["DELETE instance", deregister],
  ["PUT instance/beat", beat],
  ["GET instance/list", instances],
  ["GET service/list", services],
  ["GET operator/metrics", () => json({ status: "UP" })],
]);

/** Version 1 of Nacos' HTTP API for naming, which clients without gRPC use. Source: nacos.io/docs/v1/open-api. */
export function nacosHttpApi(registry: RegistryService, clock: Clock): RegistryHttpHandler {
  return ({ method, path, query, body, caller: sender, signal, userAgent, forwardedFor }) => {
    const caller = asNacosCaller(sender);
    registry.checkCaller(caller);
    if (method === "POST" && LOGIN_PATH.test(path.join("/"))) return LOGGED_IN;
    const route = ROUTES.get(`${method} ${path.join("/").replace(/^(nacos\/)?v1\/ns\//, "")}`);
    if (route === undefined)
      return {
        status: 404,
        body: `Weir has only version 1 of the HTTP API; below /nacos/v1/ns, it has ${[...ROUTES.keys()].join(", ")}\n`,
      };
    const parameters = Object.fromEntries([...query, ...new URLSearchParams(body)]);
    const { namespaceId: namespace = "", groupName: group, serviceName: grouped = "" } = parameters;
    const [serviceName = "", groupName = group || DEFAULT_GROUP] = grouped.split("@@", 2).reverse();
    return route({
      registry,
      clock,
      caller,
      reader: { kind: "nacos", caller, userAgent, forwardedFor },
      signal,
      parameters,
      name: { namespace, groupName, serviceName },
    });
  };
}

function register({ registry, caller, name }: Call, instance: NacosInstance): HttpAnswer {
  registry.register(caller, () =>
    registrationOf(serviceForNacosName(registry, name), name, "" as RegistrationId, instance),
  );
  return OK;
}

async function deregister(call: Call): Promise<HttpAnswer> {
  const lease = leaseOf(call, instanceIn(call));
  await call.registry.deregister(call.caller, lease).catch(ignoreMeshError("INSTANCE_NOT_FOUND"));
  return OK;
}

/** Renews a lease. If the heartbeat includes the full instance, a missing instance is registered again. */
async function beat(call: Call): Promise<HttpAnswer> {
  const whole = jsonIn(call, "beat") as { readonly cluster?: unknown } | undefined;
  const instance = whole ? parsed({ ...whole, clusterName: whole.cluster }) : instanceIn(call);
  const [result] = await call.registry.renew(call.caller, [leaseOf(call, instance)]);
  if (result !== "renewed" && whole) register(call, instance);
  const code = result === "renewed" || whole ? RENEWED : REGISTER_AGAIN;
  return json({ clientBeatInterval: BEAT_MS, code, lightBeatEnabled: false });
}

async function instances({
  registry,
  clock,
  caller,
  reader,
  signal,
  name,
  parameters,
}: Call): Promise<HttpAnswer> {
  const { clusters = "", healthyOnly } = parameters;
  readingServices(registry, reader, nacosServiceCandidates(name))();
  const known = await longPollServiceViews(
    registry,
    caller,
    nacosServiceCandidates(name),
    -1,
    signal,
  );
  const info = await buildNacosServiceInfo(
    { ...name, clusters, isHealthyOnly: healthyOnly === "true" },
    known,
    Math.floor(clock.wallMs()),
    registry.placeOf(caller),
  );
  if (info.hosts === null)
    return {
      status: 503,
      body: "this server has just started, and may not have heard of all instances: ask again soon\n",
    };
  return json({ ...info, name: `${name.groupName}@@${name.serviceName}`, cacheMillis: POLL_MS });
}

function services({
  registry,
  caller,
  name,
  parameters: { pageNo = "1", pageSize = "10" },
}: Call): HttpAnswer {
  const page = parseRequest(listRequest, {
    ...name,
    pageNo: Number(pageNo),
    pageSize: Number(pageSize),
  });
  const { count, serviceNames: doms } = listServiceNames({ registry, caller }, page);
  return json({ count, doms });
}

function leaseOf({ registry, name }: Call, instance: NacosInstance): LeaseKey {
  return {
    service: serviceForNacosName(registry, name),
    instanceId: nacosInstanceId(instance),
    registrationId: "",
  };
}

function instanceIn(call: Call): NacosInstance {
  const {
    ip,
    port,
    weight = "1",
    healthy,
    enable,
    enabled = enable,
    clusterName,
    ephemeral,
  } = call.parameters;
  if (ephemeral === "false") {
    throw invalidArgument([
      {
        field: "ephemeral",
        description: "Weir keeps instances while they send beats; or use `weir register`",
      },
    ]);
  }
  const switches = { healthy: healthy !== "false", enabled: enabled !== "false" };
  return parsed({
    ip,
    port: Number(port),
    weight: Number(weight),
    clusterName,
    metadata: jsonIn(call, "metadata"),
    ...switches,
  });
}

function parsed(instance: object): NacosInstance {
  return parseRequest(instanceRequest, { type: "", instance }).instance;
}

function jsonIn({ parameters }: Call, field: string): unknown {
  const text = parameters[field];
  if (!text) return undefined;
  checkJsonLimits(text);
  const value = parseJsonOrUndefined(text);
  if (value === undefined) throw invalidArgument([{ field, description: "is not JSON" }]);
  return value;
}

function json(value: object): HttpAnswer {
  return { status: 200, contentType: "application/json", body: JSON.stringify(value) };
}
