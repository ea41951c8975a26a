import { describe, expect, test } from "vitest";
import { OwnDatacenter } from "../../src/apps/control-plane/compat/datacenter.ts";
import { DnsResponder } from "../../src/apps/control-plane/compat/dns/io/dns-responder.ts";
import { eurekaApi } from "../../src/apps/control-plane/compat/eureka/eureka-api.ts";
import type { RegistryHttpRequest } from "../../src/apps/control-plane/compat/http/registry-http.ts";
import { nacosHttpApi } from "../../src/apps/control-plane/compat/nacos/nacos-http.ts";
import type { ControlPlane } from "../../src/apps/control-plane/start.ts";
import type { ServiceList } from "../../src/discovery/watch-service.ts";
import { EventCounter } from "../../src/shared/core/event-counter.ts";
import { NO_LOCALITY } from "../../src/shared/core/instance.ts";
import { isForeignLoopback, withMachineTag } from "../../src/shared/core/machine-tag.ts";
import { type RegistrationId, serviceKey } from "../../src/shared/core/names.ts";
import type { Principal } from "../../src/shared/listener/authorizer.ts";
import { TestConsul } from "../support/control-plane/consul-listener.ts";
import {
  aControlPlane,
  aRegisterInput,
  emptyServerHost,
  quietLog,
  TestAgent,
} from "../support/control-plane/control-plane.ts";
import { XdsTestClient } from "../support/control-plane/xds-client.ts";
import { FakeClock } from "../support/determinism/fake-clock.ts";
import { aCaller } from "../support/identity/rights.ts";

type Read = (
  plane: ControlPlane,
  clock: FakeClock,
) => (caller: Principal) => string | Promise<string>;

function requestOf(caller: Principal, target: string, body = ""): RegistryHttpRequest {
  const { pathname, searchParams: query } = new URL(target, "http://localhost");
  const path = pathname.split("/").filter(Boolean);
  const { signal } = new AbortController();
  const method = body === "" ? "GET" : "POST";
  return {
    method,
    path,
    query,
    accept: "application/json",
    acceptsGzip: false,
    body,
    caller,
    signal,
  };
}

const consul =
  (target: string): Read =>
  (plane, clock) => {
    const api = new TestConsul(plane, clock);
    return async (caller) => {
      api.caller = caller;
      return JSON.stringify((await api.get(target)).body);
    };
  };

const eureka =
  (target: string): Read =>
  (plane) => {
    const api = eurekaApi(plane.access.registry);
    return async (caller) => String((await api(requestOf(caller, target))).body);
  };

const QUERY_OF_ORDERS = Buffer.from(
  "\0\x01\0\0\0\x01\0\0\0\0\0\0\x06orders\x04weir\0\0\x01\0\x01",
  "latin1",
);

/** Each reader of `orders` keeps its server between calls, so that a response cached for another caller would show. */
const READERS: Readonly<Record<string, Read>> = {
  Consul: consul("/v1/health/service/orders"),
  "Eureka's list": eureka("/eureka/apps"),
  "Eureka's application": eureka("/eureka/apps/ORDERS"),
  "Eureka's virtual address": eureka("/eureka/vips/orders"),
  Nacos: (plane, clock) => {
    const api = nacosHttpApi(plane.access.registry, clock);
    const target = "/nacos/v1/ns/instance/list?serviceName=orders";
    return async (caller) => String((await api(requestOf(caller, target))).body);
  },
  DNS: (plane, clock) => {
    const dns = new DnsResponder(
      plane.access.registry,
      new EventCounter([]),
      new OwnDatacenter([], clock, quietLog),
    );
    return ({ peer }) => dns.respond(QUERY_OF_ORDERS, peer, "tcp")?.join(".") ?? "";
  },
  xDS: (plane) => (caller) =>
    new XdsTestClient(plane, caller).ask("endpoints", "orders").endpoints ?? "",
  "simple mode": (plane, clock) => (caller) => {
    let text = "";
    const sink = Object.assign(new TestAgent(plane, "sink"), {
      sendList: ({ endpoints }: ServiceList) => {
        text = endpoints.map(({ address }) => address.value).join();
        return true;
      },
    });
    const simple = { metadata: undefined, hasLists: false };
    const hello = {
      agentId: "a",
      isDataPlane: true,
      locality: NO_LOCALITY,
      softwareVersion: "1",
      simple,
    };
    const session = plane.access.watches.open(caller, hello, sink);
    session.subscribe([{ namespace: "default", service: "orders", resume: undefined }]);
    clock.advance(10);
    return text;
  },
};

const [OWN, OTHER, LAPTOP] = ["a1", "b2", "c3"];

function aReplica(isInContainer = true) {
  const clock = new FakeClock();
  const machine = {
    machine: OWN,
    has: (ip: string) => ip === "10.0.0.1",
    containerHost: isInContainer ? "172.17.0.1" : undefined,
  };
  const plane = aControlPlane(clock, { host: { ...emptyServerHost, machine } });
  clock.advance(10);
  const register = (value: string, tag: string, peer: string, namespace = "default") => {
    const registrationId = withMachineTag(`r-${value}`, tag) as RegistrationId;
    const address = { kind: "ip" as const, value };
    const input = aRegisterInput({
      namespace,
      id: `i-${value}`,
      address,
      registrationId,
      leaseMs: 300_000,
    });
    plane.access.registry.register({ name: "anonymous", peer }, () => input);
    clock.advance(10);
  };
  return { plane, clock, register };
}

test.each(Object.keys(READERS))(
  "%s lists a loopback address only for readers on its machine, unless that machine is unknown",
  async (name) => {
    const { plane, clock, register } = aReplica();
    register("127.0.0.11", OWN, "127.0.0.1:1");
    register("127.0.0.12", OTHER, "10.0.0.2:1");
    register("127.0.0.13", "", "127.0.0.1:1");
    const read = READERS[name]?.(plane, clock) ?? expect.unreachable();
    const seenFrom = async (peer: string) => {
      const text = await read({ name: "anonymous", peer });
      return [11, 12, 13, 14].filter((last) => text.includes(`127.0.0.${last}`));
    };
    expect(await seenFrom("127.0.0.1:9")).toEqual([11, 13]);
    expect(await seenFrom("10.0.0.3:9")).toEqual([13]);
    expect(await seenFrom("[::ffff:10.0.0.1]:9")).toEqual([11, 13]);
    expect(await seenFrom("172.17.0.1:9")).toEqual([12, 13]);
    // A laptop reaches the replica through a tunnel, so its connections appear to be local.
    register("127.0.0.14", LAPTOP, "127.0.0.1:1");
    expect(await seenFrom("127.0.0.1:9")).toEqual([11, 13, 14]);
  },
);

type Write = (plane: ControlPlane, clock: FakeClock) => (caller: Principal, ip: string) => unknown;

/** The clients that send no registration id, and therefore no machine tag. */
const WRITERS: Readonly<Record<string, Write>> = {
  Consul: (plane, clock) => {
    const api = new TestConsul(plane, clock);
    return (caller, ip) => {
      api.caller = caller;
      const service = { Name: "orders", ID: ip, Address: ip, Port: 80 };
      return api.put("/v1/agent/service/register", service);
    };
  },
  Eureka: (plane) => (caller, ip) => {
    const instance = { hostName: ip, status: "UP", port: { $: 80, "@enabled": "true" } };
    const request = requestOf(caller, "/eureka/apps/ORDERS", JSON.stringify({ instance }));
    return eurekaApi(plane.access.registry)(request);
  },
  Nacos: (plane, clock) => (caller, ip) => {
    const target = `/nacos/v1/ns/instance?serviceName=orders&ip=${ip}&port=80`;
    const request = { ...requestOf(caller, target), method: "POST" };
    return nacosHttpApi(plane.access.registry, clock)(request);
  },
  Register: (plane) => (caller, value) =>
    plane.access.registry.register(caller, () =>
      aRegisterInput({
        id: value,
        address: { kind: "ip", value },
        registrationId: "" as RegistrationId,
        generation: 0,
      }),
    ),
};

describe.each(Object.keys(WRITERS))("a loopback address that is registered through %s", (name) => {
  async function registered(isInContainer: boolean) {
    const { plane, clock } = aReplica(isInContainer);
    const write = WRITERS[name]?.(plane, clock) ?? expect.unreachable();
    const remote = { name: "anonymous", peer: "10.0.0.2:1" };
    await write(remote, "10.0.0.2");
    await write(remote, "127.0.0.12");
    await write({ name: "anonymous", peer: "127.0.0.1:1" }, "127.0.0.11");
    clock.advance(10);
    const read = consul("/v1/health/service/orders")(plane, clock);
    const endpoints = plane.discovery.find(serviceKey("default", "orders"))?.endpoints() ?? [];
    return {
      async readerAt(peer: string): Promise<string[]> {
        const entries = JSON.parse(await read({ name: "anonymous", peer }));
        return entries.map((one: { Service: { Address: string } }) => one.Service.Address).sort();
      },
      agentOn: (machine: string): string[] =>
        endpoints
          .filter((one) => !isForeignLoopback(one, machine))
          .map(({ address }) => address.value)
          .sort(),
    };
  }

  test("reaches no reader or agent on another machine", async () => {
    const { readerAt, agentOn } = await registered(false);
    const [local, remote] = [["10.0.0.2", "127.0.0.11"], ["10.0.0.2"]];
    expect([await readerAt("127.0.0.1:9"), agentOn(OWN)]).toEqual([local, local]);
    expect([await readerAt("10.0.0.3:9"), agentOn(OTHER)]).toEqual([remote, remote]);
  });

  test("still reaches the host of a replica's container", async () => {
    const { readerAt, agentOn } = await registered(true);
    const all = ["10.0.0.2", "127.0.0.11", "127.0.0.12"];
    expect([await readerAt("172.17.0.1:9"), agentOn(OTHER)]).toEqual([all, all]);
  });
});

describe("a client with a service's identity", () => {
  const staged = aCaller("staging/web");

  test.each(Object.keys(READERS).filter((name) => /Consul|Eureka|xDS/.test(name)))(
    "finds the service of its own namespace through %s",
    async (name) => {
      const { plane, clock, register } = aReplica();
      register("10.1.1.1", "", "10.1.1.1:1");
      register("10.2.2.2", "", "10.2.2.2:1", "staging");
      const read = READERS[name]?.(plane, clock) ?? expect.unreachable();
      const seenBy = async (caller: Principal) => [
        ...new Set((await read(caller)).match(/10\.[12]\.\d\.\d/g)),
      ];
      expect(await seenBy(aCaller("operator/ann"))).toEqual(["10.1.1.1"]);
      expect(await seenBy(staged)).toEqual(["10.2.2.2"]);
      expect(await seenBy(aCaller("default/web"))).toEqual(["10.1.1.1"]);
    },
  );

  test("registers in its own namespace through Consul and Eureka", async () => {
    const { plane, clock } = aReplica();
    const api = new TestConsul(plane, clock);
    api.caller = staged;
    await api.put("/v1/agent/service/register", { Name: "web", Address: "10.2.2.2", Port: 80 });
    const instance = { hostName: "10.2.2.3", port: { $: 80, "@enabled": "true" } };
    await eurekaApi(plane.access.registry)(
      requestOf(staged, "/eureka/apps/API", JSON.stringify({ instance })),
    );
    clock.advance(10);
    expect(Object.keys((await api.get("/v1/catalog/services")).body).sort()).toEqual([
      "api",
      "consul",
      "web",
    ]);
    api.caller = aCaller("operator/ann");
    expect(Object.keys((await api.get("/v1/catalog/services")).body)).toEqual(["consul"]);
  });

  test("is refused by Consul if it has services in several namespaces", async () => {
    const read = consul("/v1/health/service/orders")(aReplica().plane, new FakeClock());
    expect(await read(aCaller("default/web,staging/web"))).toContain("several namespaces");
  });
});
