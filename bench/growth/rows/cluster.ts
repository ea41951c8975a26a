/** Changes in a cluster of three replicas with 200 or 2,000 services, which one agent watches. */
import {
  DeregisterRequest,
  DrainOutcome,
  DrainRequest,
  DrainResponse,
  RegisterRequest,
  UndrainRequest,
} from "../../../src/gen/weir/v1/registry.ts";
import type { Instance } from "../../../src/gen/weir/v1/types.ts";
import { Fixture } from "../../../test/support/harness/fixture.ts";
import { waitUntil } from "../../../test/support/harness/wait-until.ts";
import { startCluster } from "../../cluster.ts";
import { expectText } from "../answers.ts";
import { encoded } from "../clients/api.ts";
import { call } from "../clients/http.ts";
import { allEnded } from "../measure-row.ts";
import { RHYTHMS, type Row, type Scene } from "../row.ts";
import { addressOf, type Service } from "../setup/catalog.ts";
import { Mesh } from "../setup/mesh.ts";
import { SAMPLER, sampled } from "../setup/product.ts";
import { routeOf, ruleName, rulePath } from "../setup/routes.ts";

function leaseOf({ namespace, service, id, registrationId }: Instance) {
  return { lease: { namespace, service, instanceId: id, registrationId } };
}

async function changeRoute({ api, catalog }: Mesh, edition: number): Promise<string> {
  const { name } = catalog.pick(catalog.services);
  await api.apply([routeOf(name, edition)]);
  return name;
}

async function drainAndUndo({ api }: Mesh, { instances }: Service): Promise<void> {
  // The only instance of `v2` has no replacement, so its drain would not be safe.
  const lease = leaseOf(
    instances.find(({ metadata }) => metadata.get("version") === "v1") as Instance,
  );
  const drain = encoded(DrainRequest, { ...lease, deadline: { seconds: 30n, nanos: 0 } });
  const { outcome } = DrainResponse.decode(await api.call("RegistryService/Drain", drain));
  if (outcome !== DrainOutcome.DRAIN_OUTCOME_SAFE) throw new Error("the drain is not safe");
  await api.call("RegistryService/Undrain", encoded(UndrainRequest, lease));
}

const CHANGE = {
  kind: "flat",
  serving: ["replica", "nats", "agent"],
  rhythm: RHYTHMS.change,
} as const;

const ROWS: readonly Row<Mesh>[] = [
  {
    name: "instance_replacement",
    ...CHANGE,
    async run({ api, catalog }) {
      const { name, instances } = catalog.pick(catalog.services);
      const old = instances.shift() as Instance;
      const instance = catalog.newInstance(name, addressOf(old), old.metadata.get("version") ?? "");
      instances.push(instance);
      await api.call("RegistryService/Register", encoded(RegisterRequest, { instance }));
      await api.call("RegistryService/Deregister", encoded(DeregisterRequest, leaseOf(old)));
    },
    verify: (mesh) => mesh.untilKnownTo("agent"),
  },
  {
    name: "route_change",
    ...CHANGE,
    run: async (mesh) => void (await changeRoute(mesh, mesh.nextEdition())),
    async verify(mesh) {
      const edition = mesh.nextEdition();
      const name = await changeRoute(mesh, edition);
      const ask = (): Promise<string> => call(mesh.at("agent").address, name, rulePath(1));
      await waitUntil(async () => expectText(await ask(), ruleName(edition, 1)));
    },
  },
  {
    // A drain mostly waits for confirmations, so a single one would cost little more than the idle time.
    name: "twenty_drains",
    ...CHANGE,
    rhythm: { ...RHYTHMS.list, warmUpMs: 1_000, minRounds: 9 },
    run: async (mesh) =>
      void (await allEnded(mesh.catalog.sample.map((one) => drainAndUndo(mesh, one)))),
  },
];

export const CLUSTER: Scene<Mesh> = {
  name: "a cluster",
  async start(stage) {
    const cluster = await startCluster({
      main: stage.product.main,
      preload: SAMPLER,
      hasState: true,
    });
    Fixture.current.defer(cluster.stop);
    const mesh = await Mesh.fill(stage, sampled(cluster.replicas[0]));
    mesh.processes.set("replica", cluster.replicas.map(sampled)).set("nats", [cluster.nats]);
    await mesh.ensureAgent("agent");
    return mesh;
  },
  phases: [{ rows: ROWS }],
};
