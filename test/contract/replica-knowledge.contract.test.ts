import { decode, encode } from "dns-packet";
import { describe, expect, test } from "vitest";
import { DnsResponder } from "../../src/apps/control-plane/compat/dns/io/dns-responder.ts";
import { eurekaApi } from "../../src/apps/control-plane/compat/eureka/eureka-api.ts";
import { nacosApi } from "../../src/apps/control-plane/compat/nacos/nacos-api.ts";
import type { ControlPlane } from "../../src/apps/control-plane/start.ts";
import { EventCounter } from "../../src/shared/core/event-counter.ts";
import { MeshError } from "../../src/shared/core/mesh-error.ts";
import { serviceKey } from "../../src/shared/core/names.ts";
import type { DnsResponseCode } from "../../src/shared/dns/core/dns-message.ts";
import type { LeaderElection } from "../../src/shared/nats/leadership.ts";
import { TestConsul } from "../support/control-plane/consul-listener.ts";
import {
  aControlPlane,
  aRegisterInput,
  TestAgent,
} from "../support/control-plane/control-plane.ts";
import { defaultDatacenter } from "../support/control-plane/datacenter.ts";
import { XdsTestClient } from "../support/control-plane/xds-client.ts";
import type { FakeClock } from "../support/determinism/fake-clock.ts";
import { aLeaseKey } from "../support/registry/builders.ts";
import { FakeCluster } from "../support/replication/fake-cluster.ts";

/** `none` is the answer of protocols that cannot distinguish `unknown` from `empty`. */
type Answer = "listed" | "unknown" | "empty" | "none" | "not yet known";

/** @returns `undefined` for an unexpected response */
type Ask = (plane: ControlPlane, service: string, clock: FakeClock) => Promise<Answer | undefined>;

const CALLER = { name: "test", peer: "127.0.0.1:40000" };
const DEFAULT_SETTLING = { settleAfterMs: 30_000 };
const SHORT_SETTLING = { settleAfterMs: 5_000 };
const NO_LEADER: LeaderElection = { leader: "", term: () => undefined, close: async () => {} };

function answerOfList(list: { readonly length: number } | null | undefined): Answer {
  if (list === null || list === undefined) return "not yet known";
  return list.length > 0 ? "listed" : "none";
}

async function askNacos(
  plane: ControlPlane,
  clock: FakeClock,
  type: string,
  body: object,
): Promise<unknown> {
  const api = nacosApi(plane.access.registry, clock);
  api.connect(CALLER, { send: async () => {}, fail() {} });
  return (await api.request(CALLER, { type, body })).body;
}

const PROTOCOLS: Readonly<Record<string, Ask>> = {
  async resolve({ access }, service) {
    try {
      const { view, isComplete } = access.registry.resolve(CALLER, serviceKey("default", service));
      if (view.size > 0) return "listed";
      return isComplete ? "empty" : "not yet known";
    } catch (error) {
      if (!(error instanceof MeshError)) throw error;
      if (error.code === "NOT_SYNCED" || error.detail.info?.["settled"] === "false")
        return "not yet known";
      return error.code === "SERVICE_NOT_FOUND" ? "unknown" : undefined;
    }
  },
  async watch(plane, service) {
    const update = new TestAgent(plane, service).watch(service).updates.at(-1);
    if (update === undefined) return undefined;
    if (update.upserts.length > 0) return "listed";
    if (!update.settled) return "not yet known";
    return update.exists ? "empty" : "unknown";
  },
  async xds(plane, service) {
    return answerOfList(new XdsTestClient(plane).ask("endpoints", `default/${service}`).endpoints);
  },
  async dns({ access }, service) {
    const responder = new DnsResponder(
      access.registry,
      new EventCounter<DnsResponseCode>([]),
      defaultDatacenter,
    );
    const query = encode({ id: 1, questions: [{ name: `${service}.weir`, type: "A" }] });
    const response = responder.respond(query, CALLER.peer, "udp") as Buffer;
    const { rcode = "" } = decode(response) as { rcode?: string };
    const answers: Record<string, Answer> = {
      NOERROR: "listed",
      NXDOMAIN: "none",
      SERVFAIL: "not yet known",
    };
    return answers[rcode];
  },
  async consul(plane, service, clock) {
    const { status, body } = await new TestConsul(plane, clock).get(
      `/v1/health/service/${service}`,
    );
    if (status === 200) return answerOfList(body);
    return status === 503 ? "not yet known" : undefined;
  },
  async eureka({ access }, service) {
    const { status } = await eurekaApi(access.registry)({
      caller: CALLER,
      method: "GET",
      path: ["eureka", "apps", service],
      query: new URLSearchParams(),
      accept: "",
      acceptsGzip: false,
      body: "",
      signal: new AbortController().signal,
    });
    const answers: Record<number, Answer> = { 200: "listed", 404: "none", 503: "not yet known" };
    return answers[status];
  },
  async nacos(plane, serviceName, clock) {
    const body = await askNacos(plane, clock, "ServiceQueryRequest", { serviceName });
    return answerOfList((body as { serviceInfo: { hosts: unknown[] | null } }).serviceInfo.hosts);
  },
};

interface ReplicaState {
  readonly name: string;
  readonly reach: (cluster: FakeCluster) => Promise<ControlPlane>;
  /** The protocols that give a final answer about a service without instances. */
  readonly denying: readonly string[];
  /** The protocols that withhold known instances, because their clients would take a partial list for the whole. */
  readonly withholding?: readonly string[];
  /** Whether single requests fail with NOT_SYNCED, which sends their clients to another replica. */
  readonly defersToPeers?: boolean;
}

const ALL = Object.keys(PROTOCOLS);
const WITHOUT_MERGING = ["dns", "consul", "eureka", "nacos"];

async function after(ms: number, cluster: FakeCluster, plane: ControlPlane): Promise<ControlPlane> {
  await cluster.pass(ms, 250);
  return plane;
}

function oneOfThree(cluster: FakeCluster, options = SHORT_SETTLING): Promise<ControlPlane> {
  for (const id of ["two", "three"]) cluster.replica(id, id, options);
  return after(10_000, cluster, cluster.replica("one", "one", options));
}

function withoutContact(cluster: FakeCluster): Promise<ControlPlane> {
  return after(10_000, cluster, cluster.replica("one", "one", SHORT_SETTLING, NO_LEADER));
}

async function partitioned(cluster: FakeCluster): Promise<ControlPlane> {
  const plane = await oneOfThree(cluster);
  cluster.network.disconnect("one");
  return after(15_000, cluster, plane);
}

const STATES: readonly ReplicaState[] = [
  {
    name: "is standalone, 5 s after its start",
    reach: (cluster) => after(5_000, cluster, aControlPlane(cluster.clock, DEFAULT_SETTLING)),
    denying: [],
    withholding: ["eureka"],
  },
  {
    name: "is standalone and settled",
    reach: (cluster) => after(30_000, cluster, aControlPlane(cluster.clock, DEFAULT_SETTLING)),
    denying: ALL,
  },
  {
    name: "still listens for peers",
    reach: (cluster) => after(500, cluster, cluster.replica("one", "one", DEFAULT_SETTLING)),
    denying: [],
    withholding: WITHOUT_MERGING,
    defersToPeers: true,
  },
  {
    name: "settled early, and has reached neither a peer nor JetStream",
    reach: withoutContact,
    denying: [],
    withholding: WITHOUT_MERGING,
    defersToPeers: true,
  },
  {
    name: "has tried for 30 s to reach a peer or JetStream",
    reach: async (cluster) => after(21_000, cluster, await withoutContact(cluster)),
    denying: ALL,
  },
  {
    name: "settled early, and leads a cluster whose other replicas are down",
    reach(cluster) {
      const leadership = { ...NO_LEADER, leader: "one", term: () => 7 };
      return after(10_000, cluster, cluster.replica("one", "one", SHORT_SETTLING, leadership));
    },
    denying: ALL,
  },
  {
    name: "has just started, like its peers",
    reach: (cluster) => oneOfThree(cluster, DEFAULT_SETTLING),
    denying: [],
    withholding: ["eureka"],
  },
  {
    name: "has just started, and has a settled peer's instances",
    async reach(cluster) {
      await oneOfThree(cluster);
      return after(5_000, cluster, cluster.replica("four", "four", DEFAULT_SETTLING));
    },
    denying: ["eureka"],
  },
  { name: "is settled in a healthy cluster", reach: oneOfThree, denying: ALL },
  {
    name: "has lost one of two peers",
    async reach(cluster) {
      const plane = await oneOfThree(cluster);
      cluster.network.kill("three");
      return after(15_000, cluster, plane);
    },
    denying: ALL,
  },
  { name: "is partitioned", reach: partitioned, denying: [], defersToPeers: true },
  {
    name: "has reconnected, but not caught up",
    async reach(cluster) {
      const plane = await partitioned(cluster);
      cluster.network.connect("one");
      return after(1_000, cluster, plane);
    },
    denying: [],
    defersToPeers: true,
  },
  {
    name: "has caught up after a partition",
    async reach(cluster) {
      const plane = await partitioned(cluster);
      cluster.network.connect("one");
      return after(10_000, cluster, plane);
    },
    denying: ALL,
  },
  {
    name: "started without NATS more than 30 s ago",
    reach(cluster) {
      cluster.network.outage();
      return after(35_000, cluster, cluster.replica("one", "one", DEFAULT_SETTLING));
    },
    denying: [],
    withholding: ["eureka"],
    defersToPeers: true,
  },
];

/** Returns the answers for a service that never existed, one whose last instance left, and one with an instance. */
function expectedAnswers({ denying, withholding }: ReplicaState, protocol: string): Answer[] {
  const running = withholding?.includes(protocol) ? "not yet known" : "listed";
  if (!denying.includes(protocol)) return ["not yet known", "not yet known", running];
  const canDistinguish = protocol === "resolve" || protocol === "watch";
  return canDistinguish ? ["unknown", "empty", running] : ["none", "none", running];
}

describe.each(STATES.map((state) => [state.name, state] as const))(
  "at a replica that %s",
  (_, state) => {
    test("the protocols agree on whether a service is unknown, empty or not yet known", async () => {
      const cluster = new FakeCluster();
      const plane = await state.reach(cluster);
      plane.replica.register(aRegisterInput({ service: "stock", id: "running" }));
      plane.replica.register(aRegisterInput({ service: "orders", id: "gone" }));
      await plane.replica.deregister(aLeaseKey("gone"));
      for (const [protocol, ask] of Object.entries(PROTOCOLS)) {
        const answers: unknown[] = [];
        for (const service of ["never", "orders", "stock"])
          answers.push(await ask(plane, service, cluster.clock));
        expect.soft(answers, protocol).toEqual(expectedAnswers(state, protocol));
      }
    });

    test("single requests agree on whether to ask another replica", async () => {
      const cluster = new FakeCluster();
      const plane = await state.reach(cluster);
      const { replica } = plane;
      const lease = aLeaseKey("never");
      const requests: Record<string, () => Promise<unknown>> = {
        resolve: async () => replica.resolve(lease.service),
        list: async () => replica.listInstances(lease.service, new Map(), { size: 1, token: "" }),
        drain: () => replica.drain(lease, 0, AbortSignal.abort()),
        undrain: () => replica.undrain(lease),
        evict: () => replica.evict(lease),
        deregister: () => replica.deregister(lease),
      };
      for (const [name, request] of Object.entries(requests)) {
        const code = await request().catch((error: MeshError) => error.code);
        expect.soft(code, name).toMatch(state.defersToPeers ? /^NOT_SYNCED$/ : /_NOT_FOUND$/);
      }
      expect(await askNacos(plane, cluster.clock, "ServiceListRequest", {})).toMatchObject({
        success: !state.defersToPeers,
      });
    });
  },
);

test("streams that waited for a replica's first contact receive the peer's instances, and no denial before them", async () => {
  const cluster = new FakeCluster();
  const plane = await withoutContact(cluster);
  const known = new TestAgent(plane, "a").watch("orders");
  const unknown = new TestAgent(plane, "b").watch("never");
  cluster.replica("two").replica.register(aRegisterInput());
  await cluster.pass(5_000, 50);
  expect(known.updates.slice(0, 2)).toMatchObject([{ kind: "pending" }, { kind: "snapshot" }]);
  expect(unknown.updates).toMatchObject([{ kind: "pending" }, { kind: "absent", settled: true }]);
});

test("at an unsettled replica, only a new xDS client receives an empty list after 5 s", async () => {
  const { clock } = new FakeCluster();
  const plane = aControlPlane(clock, DEFAULT_SETTLING);
  const clients = [false, true].map((isReturning) =>
    new XdsTestClient(plane).request("endpoints", { names: ["default/never"], isReturning }),
  );
  clock.advance(5_000);
  expect(clients.map(({ endpoints }) => endpoints)).toEqual(["", undefined]);
});
