import { expect, test } from "vitest";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import { seededRandom } from "../../../../test/support/determinism/seeded-random.ts";
import { FakeBusNetwork } from "../../../../test/support/replication/fake-bus-network.ts";
import type { WatchHello } from "../../../discovery/watch-service.ts";
import { ClusterSubjects } from "../../../shared/nats/core/subjects.ts";
import { GatewayNames } from "./gateway-names.ts";

type Hello = Pick<WatchHello, "gatewayRoute" | "identity">;

const EDGE = "spiffe://weir/ns/shop/svc/edge";

test.each<[Hello, string[]]>([
  [{ gatewayRoute: "default/public" }, ["default/public"]],
  [{ gatewayRoute: "default/public", identity: EDGE }, ["shop/edge"]],
  [{ gatewayRoute: "default/public", identity: "spiffe://weir/reader/ci" }, []],
  [{ gatewayRoute: "", identity: EDGE }, []],
  [{ gatewayRoute: "<b>/public" }, []],
])("an agent that connects with %j is listed under the gateway names %j", (hello, names) => {
  const options = { replicaId: "a", clock: new FakeClock(), watches: { hellos: () => [hello] } };
  expect(new GatewayNames(options).list()).toEqual(names);
});

test("every replica lists a gateway until a few minutes after it disconnects", () => {
  const clock = new FakeClock();
  const network = new FakeBusNetwork({ clock, random: seededRandom(1) });
  const connected: Hello[] = [{ gatewayRoute: "default/edge" }];
  const replicas = Object.entries({ a: connected, b: [] }).map(([replicaId, hellos]) => {
    const peers = { bus: network.join(replicaId), subjects: new ClusterSubjects("test") };
    const names = new GatewayNames({ replicaId, clock, peers, watches: { hellos: () => hellos } });
    names.start();
    return names;
  });
  clock.advance(6_000);
  connected.pop();
  clock.advance(120_000);
  expect(replicas.map((names) => names.list())).toEqual([["default/edge"], ["default/edge"]]);
  clock.advance(70_000);
  expect(replicas.map((names) => names.list())).toEqual([[], []]);
});
