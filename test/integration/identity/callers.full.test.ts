import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { type Client, type ServiceError, status } from "@grpc/grpc-js";
import { expect, onTestFinished, test } from "vitest";
import { consulRoutes } from "../../../src/apps/control-plane/compat/consul/consul-api.ts";
import { INSTANCE_CALL_HANDLERS as EUREKA_CHANGES } from "../../../src/apps/control-plane/compat/eureka/changes.ts";
import { createEurekaLookups } from "../../../src/apps/control-plane/compat/eureka/reads.ts";
import { NACOS_REQUEST_HANDLERS } from "../../../src/apps/control-plane/compat/nacos/answers.ts";
import { nacosApi } from "../../../src/apps/control-plane/compat/nacos/nacos-api.ts";
import { aSecuredControlPlane } from "../../support/identity/rights.ts";
import * as table from "./access-table.ts";
import {
  callersAllowedFor,
  PROTO_SERVICE_DEFINITIONS,
  startClusterAndCallers,
  TEST_CALLERS,
  type TestCaller,
} from "./callers.ts";

/** An API under test: its name, the callers that should be allowed, and a function that tries it as a caller. */

type Row = readonly [
  name: string,
  allowed: TestCaller[],
  passes: (caller: TestCaller) => Promise<boolean>,
];

async function expectRows(rows: readonly Row[], prepare?: () => Promise<unknown>): Promise<void> {
  const found: [string, TestCaller[]][] = [];
  for (const [name, , passes] of rows) {
    const allowed: TestCaller[] = [];
    for (const caller of TEST_CALLERS) {
      if (["anonymous", "operator"].includes(caller)) await prepare?.();
      if (await passes(caller)) allowed.push(caller);
    }
    found.push([name, allowed]);
  }
  expect(found).toEqual(rows.map(([name, allowed]) => [name, allowed]));
}

const isAboutOrders = (request: unknown): boolean => JSON.stringify(request).includes("orders");

const passesHttp = ({ status }: { status: number }): boolean => status !== 401 && status !== 403;

/** Returns whether a call passed authorization. Other errors, such as an invalid argument, count as passing. */
function passesGrpc(error: ServiceError | null): boolean {
  if (error?.code === status.UNAVAILABLE || error?.code === status.UNIMPLEMENTED) throw error;
  return error?.code !== status.PERMISSION_DENIED && error?.code !== status.UNAUTHENTICATED;
}

function methodOf(path: string) {
  const [service = "", name = ""] = path.split("/");
  const method = PROTO_SERVICE_DEFINITIONS[service]?.[name];
  if (method === undefined) throw new Error(`there is no ${path}`);
  return [method.path, method.requestSerialize, method.responseDeserialize] as const;
}

function call(client: Client, path: string, request: object): Promise<ServiceError | null> {
  return new Promise((resolve) => {
    if (!path.endsWith("/WatchEndpoints"))
      return void client.makeUnaryRequest(...methodOf(path), request, resolve);
    const stream = client.makeServerStreamRequest(...methodOf(path), request).on("error", resolve);
    stream.on("data", ({ update }) => {
      if (update === undefined) return;
      resolve(null);
      stream.cancel();
    });
  });
}

/** Sends `messages` and returns whether the stream was authorized. A denial is in the status or in a response. */
async function passesStream(
  client: Client,
  path: string,
  messages: readonly object[],
): Promise<boolean> {
  const stream = client.makeBidiStreamRequest(...methodOf(path));
  let responses = "";
  stream.on("data", (response) => {
    responses += JSON.stringify(response);
  });
  const ended = once(stream, "end").then(
    () => null,
    (error: ServiceError) => error,
  );
  for (const message of messages) stream.write(message);
  stream.end();
  return passesGrpc(await ended) && !responses.includes("lacks the right");
}

test("every gRPC method allows exactly the expected callers in a strict cluster", {
  timeout: 120_000,
}, async () => {
  const cluster = await startClusterAndCallers();
  const clients = new Map(TEST_CALLERS.map((caller) => [caller, cluster.grpc(caller)]));
  onTestFinished(() => {
    for (const client of clients.values()) client.close();
  });
  /** Rejecting a certificate closes the connection, so callers with invalid certificates get a new client each time. */
  const using = async (caller: TestCaller, use: (client: Client) => Promise<boolean>) => {
    if (caller !== "wrong CA" && caller !== "expired") return use(clients.get(caller) as Client);
    const client = cluster.grpc(caller);
    return use(client).finally(() => client.close());
  };
  const calls = new Map<string, { verb: table.AccessRequirement; request: object }>(
    Object.entries(table.GRPC_METHOD_RIGHTS),
  );
  for (const [path, verb] of Object.entries(table.IDENTITY_METHOD_RIGHTS))
    calls.set(path, { verb, request: {} });
  const hello = { hello: { agent_id: "agent", client_id: "client" } };
  const streams = [
    ...table.STREAM_MESSAGE_RIGHTS.map(
      ([path, need, message]) => [path, need, [hello, message]] as const,
    ),
    ...table.XDS_SAMPLE_REQUESTS.map(([path, messages]) => [path, "watch", messages] as const),
  ];
  await expectRows([
    ...Array.from(
      calls,
      ([path, { verb, request }]): Row => [
        path,
        callersAllowedFor(verb, isAboutOrders(request)),
        (caller) =>
          using(caller, async (client) => {
            const error = await call(client, path, request);
            if (verb !== "open") return passesGrpc(error);
            // A method without a required right checks only the credential in the request. Every caller must therefore
            // get the same result as the operator.
            const operators = await call(clients.get("operator") as Client, path, request);
            return error?.details === operators?.details;
          }),
      ],
    ),
    ...streams.map(
      ([path, need, messages]): Row => [
        `${path} ${JSON.stringify(messages.at(-1))}`,
        callersAllowedFor(need, true),
        (caller) => using(caller, (client) => passesStream(client, path, messages)),
      ],
    ),
  ]);

  const reflection = methodOf("grpc.reflection.v1.ServerReflection/ServerReflectionInfo");
  const stream = (clients.get("operator") as Client).makeBidiStreamRequest(...reflection);
  const [{ list_services_response: listed }] = await once(
    stream.end({ list_services: "" }),
    "data",
  );
  const served = listed.service.flatMap(({ name }: { name: string }) =>
    Object.keys(PROTO_SERVICE_DEFINITIONS[name] ?? { unknown: name }).map(
      (method) => `${name}/${method}`,
    ),
  );
  const known = [...calls.keys(), ...streams.map(([path]) => path)];
  const guarded = (paths: string[]) =>
    new Set(paths.filter((path) => !table.UNGUARDED_METHODS.test(path)));
  expect(guarded(known)).toEqual(guarded(served));
});

test("every admin route allows exactly the expected callers in a strict cluster", {
  timeout: 120_000,
}, async () => {
  const { http, server } = await startClusterAndCallers();
  const row = (call: string, allowed: TestCaller[], body = ""): Row => [
    call,
    allowed,
    async (caller) => passesHttp(await http(caller, server().adminAddress, call, body)),
  ];
  const fields = JSON.stringify({
    service: "orders",
    instance: "a",
    balancing: "random",
    weight: 1,
  });
  await expectRows([
    ...Object.entries(table.ADMIN_PAGE_RIGHTS).map(([path, need]) =>
      row(
        `GET ${path}`,
        callersAllowedFor(path === "/version" ? "member" : need, isAboutOrders(path)),
      ),
    ),
    ...Object.entries(table.ADMIN_POST_RIGHTS).map(([path, verb]) =>
      row(`POST ${path}`, callersAllowedFor(verb, true), fields),
    ),
    row("GET /", callersAllowedFor("open", false)),
  ]);
  const { body } = await http("operator", server().adminAddress, "GET /no-such-page");
  const paths = Object.keys(table.ADMIN_PAGE_RIGHTS).map((path) => path.split("?")[0]);
  expect(new Set(paths)).toEqual(new Set(body.match(/\/\S+/g)));
});

test("every Consul route allows exactly the expected callers in a strict cluster", {
  timeout: 120_000,
}, async () => {
  const { http, server } = await startClusterAndCallers();
  const ask = (caller: TestCaller, route: string, name = "", body?: object) =>
    http(
      caller,
      server().compatListeners.consul ?? "",
      route.replace(" ", " /v1/") + name,
      JSON.stringify(body),
    );
  const prepare = async () => {
    await ask("operator", "PUT agent/service/deregister/a");
    await ask("operator", "PUT catalog/deregister", "", { Node: "n" });
    await ask("owner", "PUT agent/service/register", "", table.SAMPLE_CONSUL_SERVICE);
    await ask("owner", "PUT catalog/register", "", table.SAMPLE_CONSUL_ENTRY);
  };
  const rows = Object.entries(table.CONSUL_ROUTE_RIGHTS).map(
    ([route, [need, name, body]]): Row => [
      route,
      callersAllowedFor(need, true),
      async (caller) => {
        if (caller === "other service" && route.startsWith("PUT")) await prepare();
        return passesHttp(await ask(caller, route, name, body));
      },
    ],
  );
  await expectRows(rows, prepare);
  const routes = consulRoutes({ host: "127.0.0.1" } as never);
  expect(new Set(Object.keys(table.CONSUL_ROUTE_RIGHTS))).toEqual(new Set(Object.keys(routes)));
});

test.each([
  ["eureka", table.EUREKA_ROUTE_RIGHTS, "POST /eureka/apps/orders"],
  ["nacosHttp", table.NACOS_ROUTE_RIGHTS, Object.keys(table.NACOS_ROUTE_RIGHTS)[0] ?? ""],
] as const)(
  "every route of the %s port allows exactly the expected callers in a strict cluster",
  { timeout: 120_000 },
  async (port, calls, register) => {
    const { http, server } = await startClusterAndCallers();
    const instance = JSON.stringify({
      instance: { instanceId: "a", hostName: "127.0.0.1", port: 80 },
    });
    const ask = (caller: TestCaller, call: string) =>
      http(
        caller,
        server().compatListeners[port] ?? "",
        call,
        call.startsWith("POST /eureka") ? instance : "",
      );
    const remove = Object.keys(calls).find((call) => call.startsWith("DELETE")) ?? "";
    const rows = Object.entries(calls).map(
      ([call, need]): Row => [
        call,
        callersAllowedFor(need, true),
        async (caller) => {
          await ask("operator", remove);
          await ask("owner", register);
          const response = await ask(caller, call);
          // A Eureka client of another namespace does not find the instance that it wants to change.
          const isHidden = port === "eureka" && !call.startsWith("GET") && response.status === 404;
          return passesHttp(response) && !(isHidden && caller === "other service");
        },
      ],
    );
    await expectRows(rows);
    const paths = Object.keys(calls).map((call) => call.split("?")[0] ?? "");
    const { body } = await ask("operator", "GET /nacos/v1/ns/none");
    const served =
      port === "eureka"
        ? [
            ...Object.keys(EUREKA_CHANGES).map((one) =>
              `${one} `.replace(" ", " /eureka/apps/orders/a/").replace(/\/?\s?$/, ""),
            ),
            ...Object.keys(createEurekaLookups()).map((one) => `GET /eureka/${one}/`),
          ]
        : Array.from(
            body.matchAll(/([A-Z]{3,}) ([a-z/]+)/g),
            ([, method, path]) => `${method} /nacos/v1/ns/${path}`,
          );
    expect(served.length).toBeGreaterThan(5);
    expect(served.filter((one) => !paths.some((path) => path.startsWith(one)))).toEqual([]);
  },
);

/** Pairs of a test caller and its identity, for ports whose clients cannot authenticate. */
const PORT_IDENTITIES = [
  ["anonymous", undefined],
  ["reader", "reader/a"],
  ["owner", "service/default/orders"],
  ["other service", "service/shop/cart"],
] as const;

test.each(PORT_IDENTITIES)(
  "a Nacos gRPC client has exactly the rights of the identity assigned to the port: %s",
  async (as, nacos) => {
    const { plane, clock, apply } = aSecuredControlPlane("strict");
    await apply({ ports: { nacos } });
    const api = nacosApi(plane.access.registry, clock);
    const caller = { name: "anonymous", peer: "127.0.0.1:1" };
    const rows = [...table.NACOS_REQUEST_RIGHTS, ["HealthCheckRequest", "member", {}] as const];
    for (const [type, need, body] of rows) {
      const ask = async () => {
        api.connect(caller, { send: async () => undefined, fail: () => undefined });
        return JSON.stringify(
          await api.request(caller, { type, body: { serviceName: "orders", ...body } }),
        );
      };
      const passes = !/lacks the right|is refused/.test(await ask().catch(String));
      expect([type, passes]).toEqual([type, callersAllowedFor(need, true).includes(as)]);
    }
    expect(new Set(rows.map(([type]) => type))).toEqual(new Set(NACOS_REQUEST_HANDLERS.keys()));
  },
);

test("the DNS port refuses queries until an identity is assigned to it", {
  timeout: 120_000,
}, async () => {
  const { server, api } = await startClusterAndCallers();
  const resolver = new Resolver({ timeout: 20_000, tries: 1 });
  resolver.setServers([server().compatListeners.dns ?? ""]);
  await expect(resolver.resolve4("consul.service.consul")).rejects.toThrow("EREFUSED");
  const name = { kind: "Rights", namespace: "default", name: "dns" };
  const rights = {
    name,
    spec: '{"ports":{"dns":"reader/dns"}}',
    etag: "",
    revision: 0n,
    changedBy: "",
  };
  const resources = [{ ...rights, changedAt: undefined }];
  await api().resources.applyResources({
    resources,
    validateOnly: false,
    requestId: "",
    sources: [],
  });
  expect(await resolver.resolve4("consul.service.consul")).toEqual(["127.0.0.1"]);
});
