import { once } from "node:events";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { connectApi } from "../../../../src/client/grpc/api-client.ts";
import { RegistryServiceService } from "../../../../src/gen/weir/v1/registry.ts";
import { Health, Protocol } from "../../../../src/gen/weir/v1/types.ts";
import { connectGrpcService } from "../../../../src/identity/member/identity-client.ts";
import { MESH_TLS_MARK } from "../../../../src/shared/core/mesh-tls.ts";
import { REGIONS_MARK } from "../../../../src/shared/core/regions.ts";
import type { Situation } from "../history.ts";
import { PATIENCE_MS } from "../observer.ts";
import { accessOf, type Region } from "../region.ts";
import { IMPORTS, PORTS, REGION_NAMES, type RegionName } from "../topology.ts";
import type { World } from "../world.ts";
import { admits, getAs, reaches } from "./probes.ts";

/** Presents each region's certificates in the other regions. A permitted call shows that each probed port works. */
export async function checkForeignCallers(world: World): Promise<void> {
  for (const from of REGION_NAMES) await checkCallersOf(world, from);
  await Promise.all([
    expectUnknown(world, "trust/foreign-callers", "us", ["vault--eu", "vault--edge"]),
    expectUnknown(world, "trust/foreign-callers", "edge", ["orders--us", "catalog--us"]),
  ]);
}

async function checkCallersOf(world: World, from: RegionName): Promise<void> {
  const { observer, regions } = world;
  const home = regions[from];
  const [web, batch, reports] = [
    await home.newIdentity("web"),
    await home.newIdentity("batch"),
    await home.newIdentity("reports"),
  ];
  for (const to of REGION_NAMES.filter((name) => name !== from)) {
    const [[host], region] = [world.hostsOf(to), regions[to]];
    const status = `https://${region.address(PORTS.admin)}/status`;
    const api = connectApi(
      region.address(PORTS.grpc),
      accessOf(home.operator, region.operator.trust.roots),
    );
    const exportsAll = from === "edge" && to === "eu";
    const probes: readonly [what: string, isPermitted: boolean, isAllowed: boolean][] = [
      ["web at orders", IMPORTS[from].includes(to), await admits(host, "orders", web)],
      ["web at vault", exportsAll, await admits(host, "vault", web)],
      ["web at the inbound port of vault", exportsAll, await admits(host, "vault", web, true)],
      ["a service that is not in callers", false, await admits(host, "orders", batch)],
      ["a service that Access rejects", false, await admits(host, "orders", reports)],
      ["a caller without a certificate", false, await admits(host, "orders", undefined)],
      ["an operator at an instance", false, await admits(host, "billing", home.operator)],
      [
        "the local operator at the admin port",
        true,
        (await getAs(region.operator, status)).status === 200,
      ],
      ["an operator at the admin port", false, (await getAs(home.operator, status)).status === 200],
      [
        "an operator at the API",
        false,
        await api.admin.getStatus({}).then(
          () => true,
          () => false,
        ),
      ],
    ];
    api.close();
    for (const [what, isPermitted, isAllowed] of probes) {
      if (isPermitted)
        observer.expect(
          "trust/foreign-callers",
          isAllowed,
          `refused: ${what}, from ${from} to ${to}`,
        );
      else
        observer.expectRefused(
          "trust/foreign-callers",
          isAllowed,
          `${what}, from ${from} to ${to}`,
        );
    }
  }
}

/** Registers three servers in us, with certificates of the right name from each CA. Only the CA of us may vouch for them. */
export async function checkForeignInstances(world: World): Promise<void> {
  const {
    observer,
    regions,
    environment: { stage, network },
  } = world;
  for (const signer of REGION_NAMES) {
    const service = `signed-by-${signer}`;
    const { key, certificates } = await regions[signer].newIdentity(service);
    let connections = 0;
    const server = createServer({ key, cert: certificates[0] }, (_, response) => response.end()).on(
      "connection",
      () => connections++,
    );
    stage.onClose(() => void server.close().closeAllConnections());
    await once(server.listen(0, network.ip), "listening");
    await register(regions.us, service, server.address() as AddressInfo);
    for (const [from, name] of [
      ["us", service],
      ["eu", `${service}--us`],
    ] as const) {
      const before = connections;
      await observer.expectWithin(
        "trust/foreign-instances",
        PATIENCE_MS,
        `${from} tries ${name}`,
        async () => {
          const isServed = await reaches(regions[from], name);
          if (signer === "us") return isServed ? [] : ["a response"];
          observer.expectRefused(
            "trust/foreign-instances",
            isServed,
            `${from} accepted ${name} as an instance of us`,
          );
          return connections > before ? [] : ["a connection"];
        },
      );
    }
    // A restarted replica would wait for the long lease before it settles.
    const lease = { namespace: "default", service, instanceId: service, registrationId: service };
    await regions.us.call((api) => api.registry.deregister({ lease }));
  }
}

async function register(
  region: Region,
  service: string,
  { address, port }: AddressInfo,
): Promise<void> {
  const { api, close } = connectGrpcService(
    RegistryServiceService,
    region.address(PORTS.grpc),
    accessOf(region.operator),
  );
  const instance = {
    ...{ namespace: "default", service, id: service, registrationId: service, generation: 1n },
    ...{ weight: undefined, priority: 0, locality: undefined, health: Health.HEALTH_HEALTHY },
    address: { target: { $case: "ip", value: address } as const },
    ports: [{ name: "main", port, protocol: Protocol.PROTOCOL_HTTP1 }],
    metadata: new Map([MESH_TLS_MARK, REGIONS_MARK].map(({ key, value }) => [key, value])),
    lease: { seconds: 300n, nanos: 0 },
  };
  await api
    .register({ instance, serviceDefaults: undefined, leaseToken: Buffer.alloc(0) })
    .finally(close);
}

/** eu serves `catalog` from us, and exports everything to edge, which must still not get it. */
export async function checkNoTransit(world: World): Promise<void> {
  const { eu, edge } = world.regions;
  world.observer.expect(
    "one-border/no-transit",
    await reaches(eu, "catalog"),
    "eu cannot call catalog in us",
  );
  world.observer.expect(
    "one-border/no-transit",
    await reaches(edge, "vault--eu"),
    "the wildcard export of eu does not work",
  );
  await expectUnknown(world, "one-border/no-transit", "edge", [
    "catalog",
    "catalog--eu",
    "catalog--us--eu",
    "orders--us--eu",
    "orders--edge--eu",
  ]);
}

async function expectUnknown(
  world: World,
  situation: Situation,
  from: RegionName,
  names: readonly string[],
): Promise<void> {
  const checks = names.map(async (name) => {
    world.observer.expectRefused(
      situation,
      await reaches(world.regions[from], name),
      `${from} called ${name}`,
    );
    const listed = (await world.listsOf(from)).get(name) ?? [];
    world.observer.expectRefused(situation, listed.length > 0, `${from} discovered ${name}`);
  });
  await Promise.all(checks);
}
