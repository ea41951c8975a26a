import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { describe, expect, test } from "vitest";
import { decodeAlarms } from "../../src/apps/control-plane/alarms/shared-alarms.ts";
import { toPolicyRevision } from "../../src/apps/control-plane/policies/policies.ts";
import {
  lastGoodCopyAt,
  openFileStore,
  readResourceFile,
} from "../../src/apps/control-plane/resources/io/file-store.ts";
import { NAMESPACE_ACCESS } from "../../src/apps/control-plane/service-access/namespace-access-kind.ts";
import { StateFiles } from "../../src/apps/control-plane/state-files.ts";
import { createEndpointFile } from "../../src/client/endpoint-file/endpoint-file.ts";
import { openRegistryStore } from "../../src/registry/store/file-registry-store.ts";
import { decodeLeaseToken } from "../../src/registry/wire/lease-token.ts";
import { routeSchema } from "../../src/routing/schema/route-schema.ts";
import { serviceKey } from "../../src/shared/core/names.ts";
import { resourceKey } from "../../src/shared/core/resource.ts";
import { ALARMS_FILE, CONSUL_FILE } from "../../src/shared/files/formats.ts";
import { systemClock } from "../../src/shared/timing/system-clock.ts";
import { quietLog } from "../support/control-plane/control-plane.ts";
import { policyChange, policyRevisionsIn } from "../support/control-plane/policy-changes.ts";
import { freePort } from "../support/harness/free-port.ts";
import { waitUntil } from "../support/harness/wait-until.ts";
import { WeirProcess } from "../support/programs/weir-process.ts";
import { FakeCluster } from "../support/replication/fake-cluster.ts";
import * as contents from "./fixtures/contents.ts";
import { copyFixturesToFolder, fixturePath, readFolderFiles } from "./state-folder.ts";

const clock = { ...systemClock, wallMs: () => contents.SAVED_AT_MS + 1_000 };
const JOURNAL = "journal-00000001.log";
const REVISIONS = contents.POLICY_CHANGES.map((change, i) => ({
  ...change,
  revision: i + 1,
  changedAtMs: contents.SAVED_AT_MS,
}));
const SERVER_FILES = [
  "83cab3b/snapshot",
  `83cab3b/${JOURNAL}`,
  "a461264/policies",
  "1b26b0f/alarms",
  "4259898/consul",
];

function fail(problem: string): never {
  throw new Error(problem);
}

function server(stateDir: string, ...flags: string[]) {
  const process = new WeirProcess([
    "server",
    "--listen",
    "127.0.0.1:0",
    "--state-dir",
    stateDir,
    ...flags,
  ]);
  return process;
}

async function serving(...fixtures: string[]) {
  const listen = `127.0.0.1:${await freePort()}`;
  const [admin, consul] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const ports = ["--listen", listen, "--admin", admin, "--consul", consul];
  await server(copyFixturesToFolder(...fixtures), ...ports).line(/the control plane is up/);
  return { listen, admin, consul };
}

async function get(address: string, path: string): Promise<unknown> {
  return (await fetch(`http://${address}${path}`)).json();
}

describe("files written by earlier commits", () => {
  test.each(Object.entries(contents.REGISTRY_CONTENTS))(
    "the snapshot and journal written by commit %s load completely",
    async (commit, { records, ends, journal }) => {
      const store = openRegistryStore(
        copyFixturesToFolder(`${commit}/snapshot`, `${commit}/${JOURNAL}`),
      );
      const header = { ...contents.SNAPSHOT_HEADER, tombstones: ends };
      expect(store.load()).toMatchObject({ header, records, journal, problems: [] });
      await store.close();
    },
  );

  test("the journal written by commit 8f011f366 restores own instances and copies, without the removed ones", async () => {
    const names = readdirSync(fixturePath("8f011f366"));
    const store = openRegistryStore(
      copyFixturesToFolder(...names.map((name) => `8f011f366/${name}`)),
    );
    const cluster = new FakeCluster();
    cluster.clock.advance(60_000);
    const { replica } = cluster.replica("a", "a", { store, settleAfterMs: 30_000 });
    await cluster.pass(5_000, 250);
    const ids = [...replica.registry.services.values()].flatMap(({ records }) =>
      [...records.values()].map(({ id }) => id),
    );
    expect(ids.sort()).toEqual(["copied", "kept", "late-copy", "returned"]);
    await store.close();
  });

  test.each([
    ["83cab3b", []],
    ["a1fd651", contents.REPLICATION_POSITIONS],
  ])("an agent's endpoint cache written by commit %s loads completely", (commit, positions) => {
    const path = join(copyFixturesToFolder(`${commit}/last-known-good`), "last-known-good");
    expect(createEndpointFile(path, clock, fail).load()).toMatchObject({
      services: contents.CACHED_SERVICES,
      positions,
      savedAtWallMs: contents.SAVED_AT_MS,
    });
  });

  test("an earlier release's policy file loads with its history", async () => {
    const store = openFileStore(join(copyFixturesToFolder("a461264/policies"), "policies"), clock);
    expect(store.state.problem).toBe("");
    expect(store.history.list().map(toPolicyRevision)).toMatchObject([REVISIONS[2]]);
    expect(policyRevisionsIn(store, serviceKey("shop", "orders"))).toMatchObject([
      REVISIONS[2],
      REVISIONS[0],
    ]);
    expect(policyRevisionsIn(store, serviceKey("shop", "carts"))).toMatchObject([
      REVISIONS[3],
      REVISIONS[1],
    ]);
  });

  test("an earlier release's file with resources of several kinds loads completely", () => {
    const store = openFileStore(join(copyFixturesToFolder("02634e7/policies"), "policies"), clock);
    expect(store.content().revisions).toMatchObject(contents.RESOURCE_CHANGES);
  });

  test("resources and endpoints with a journal, written by commit 054401557, load completely", () => {
    const folder = copyFixturesToFolder("054401557/policies", "054401557/last-known-good");
    const store = openFileStore(join(folder, "policies"), clock);
    expect(store.content().revisions).toMatchObject(contents.JOURNALED_RESOURCE_CHANGES);
    expect(createEndpointFile(join(folder, "last-known-good"), clock, fail).load()).toMatchObject({
      ...contents.JOURNALED_ENDPOINTS[1],
      savedAtWallMs: contents.SAVED_AT_MS,
    });
  });

  test("a replica's on-disk cache of the cluster's policies, written by an earlier release, loads completely", () => {
    const path = join(copyFixturesToFolder("70f3af6/policies-last-good"), "policies-last-good");
    const revisions = lastGoodCopyAt(path, fail).load()?.revisions.map(toPolicyRevision) ?? [];
    expect(revisions.toSorted((a, b) => a.revision - b.revision)).toMatchObject(REVISIONS);
  });

  test.each([
    ["1b26b0f", contents.SAVED_ALARM_STATE],
    ["719327a3f-alarms", contents.SAVED_SERVICE_PROBLEMS],
  ])("the file of alarms in the fixture %s loads completely", (fixture, saved) => {
    const body = new StateFiles(copyFixturesToFolder(`${fixture}/alarms`), quietLog)
      .document("alarms", ALARMS_FILE)
      .load();
    expect(body && decodeAlarms(body)).toMatchObject(saved);
  });

  test("a lease token written by an earlier release decodes completely", () => {
    expect(decodeLeaseToken(readFileSync(fixturePath("a4c7eae/lease-token")))).toEqual(
      contents.LEASE_TOKEN_CONTENT,
    );
  });

  test("a server starts from an earlier release's state directory and serves its contents", async () => {
    const { admin } = await serving(...SERVER_FILES);
    const orders = "?namespace=shop&service=orders";
    expect(await get(admin, "/status")).toMatchObject({ degraded: [] });
    // The journal contains a drain of b and an eviction of c.
    expect(await get(admin, `/instances${orders}`)).toMatchObject([
      { id: "a", draining: true, weight: 70, metadata: { city: "Zürich" } },
      { id: "b", draining: true },
    ]);
    expect(JSON.stringify(await get(admin, `/policy${orders}`))).toContain("least_request");
  });

  test("a server restores the drain and the maintenance that commit 3d184d069 wrote, and tells them apart", async () => {
    const names = readdirSync(fixturePath("3d184d069"));
    const { listen, admin } = await serving(...names.map((name) => `3d184d069/${name}`));
    async function maintenance(...args: string[]): Promise<string> {
      const command = new WeirProcess(["maintenance", ...args, "--server", listen]);
      expect(await command.exited).toBe(0);
      return command.stdout;
    }
    async function draining(): Promise<string[]> {
      const instances = (await get(admin, "/instances?service=billing")) as {
        id: string;
        draining: boolean;
      }[];
      return instances.filter((one) => one.draining).map(({ id }) => id);
    }
    expect(await draining()).toEqual(["alone", "drained", "on-machine"]);
    expect(await maintenance("list")).toMatch(/alone.*moving.*127\.0\.0\.4.*kernel update/s);
    await maintenance("end", "billing", "alone");
    await maintenance("end", "127.0.0.4");
    expect(await draining()).toEqual(["drained"]);
  });

  test("a server restores the node maintenance that commit f18910867 wrote for Consul's API", async () => {
    const { consul } = await serving("f18910867/snapshot", "f18910867/policies");
    const checks = await get(consul, "/v1/agent/checks");
    expect(checks).toMatchObject({ _node_maintenance: { Notes: "rewiring" } });
  });

  test("a server restores a Eureka registration of release 0.4, whose native field has three elements", async () => {
    const folder = copyFixturesToFolder("719327a3f-eureka/snapshot");
    const store = openRegistryStore(folder);
    const native = store.load().records[0]?.instance.native ?? "";
    await store.close();
    expect(JSON.parse(native.slice("eureka:".length))).toHaveLength(3);

    const eureka = `127.0.0.1:${await freePort()}`;
    const ports = ["--admin", "127.0.0.1:0", "--eureka", eureka];
    await server(folder, "--replica-id", "one", ...ports).line(/the control plane is up/);
    const url = `http://${eureka}/eureka/apps/BILLING/billing-1`;
    const instance = await waitUntil("the instance is served", async () => {
      const response = await fetch(url, { headers: { accept: "application/json" } });
      return response.ok && response.json();
    });
    expect(instance).toMatchObject({ instance: contents.EUREKA_INSTANCE });
  });

  test.each([["4259898/consul", "4259898/snapshot"], ["cce5ef6/journal-00000001.log"]])(
    "a server restores Consul services and checks from %s",
    async (...files) => {
      const { consul } = await serving(...files);
      const checks = await waitUntil("its check and its maintenance are restored", async () => {
        const found = Object.values((await get(consul, "/v1/agent/checks")) as object);
        return found.length === 2 && found;
      });
      expect(await get(consul, "/v1/agent/services")).toMatchObject({
        "billing-1": contents.CONSUL_SERVICE,
      });
      expect(checks).toContainEqual(
        expect.objectContaining({ ...contents.CONSUL_CHECK, Status: "passing", Output: "fine" }),
      );
      expect(checks).toContainEqual(
        expect.objectContaining({ Status: "critical", Notes: "moving" }),
      );
    },
  );
});

describe("files with a newer format version", () => {
  const REFUSAL =
    /was written by a later release of Weir \(format 99; this release reads up to \d\)/;

  /** Creates a state folder in which the file `later` has format version 99 and an unparseable body. */
  function withLater(later: string, others: readonly string[] = []) {
    const folder = copyFixturesToFolder(later, ...others);
    const path = join(folder, basename(later));
    writeFileSync(path, `${readFileSync(path, "latin1").split(" ")[0]} 99\nanything`);
    return { folder, path, before: readFolderFiles(folder) };
  }

  test.each([...SERVER_FILES, "70f3af6/policies-last-good"])(
    "the store rejects %s with a newer format version, and changes no file",
    (later) => {
      const { folder, path, before } = withLater(later, SERVER_FILES);
      expect(() => openRegistryStore(folder)).toThrow(REFUSAL);
      expect(() => openRegistryStore(folder)).toThrow(path);
      expect(readFolderFiles(folder)).toEqual(before);
    },
  );

  test("weir server exits with an error if a state file has a newer format version", async () => {
    const { folder, before } = withLater("4259898/consul", SERVER_FILES);
    const process = server(folder, "--admin", "127.0.0.1:0");
    expect(await process.exited).toBe(1);
    expect(process.stderr).toMatch(REFUSAL);
    expect(readFolderFiles(folder)).toEqual(before);
  });

  test("importing a policy file with a newer format version fails", () => {
    expect(() => readResourceFile(withLater("a461264/policies").path)).toThrow(REFUSAL);
  });

  test("an agent neither loads nor overwrites an endpoint cache with a newer format version", async () => {
    const { folder, path, before } = withLater("a1fd651/last-known-good");
    const problems: string[] = [];
    const file = createEndpointFile(path, clock, (problem) => problems.push(problem));
    expect(file.load()).toBeUndefined();
    expect(problems).toEqual([expect.stringMatching(REFUSAL)]);
    await expect(file.save({ services: [], positions: [] })).rejects.toThrow(REFUSAL);
    expect(readFolderFiles(folder)).toEqual(before);
  });
});

// A rollback needs these versions. So write a newer version only if its feature is used, and add a test for that case.
test("state files stay readable by release 0.4.0 unless a newer feature is used", async () => {
  const folder = copyFixturesToFolder(...SERVER_FILES, "83cab3b/last-known-good");
  const store = openRegistryStore(folder);
  const { header, records, journal } = store.load();
  await store.writeSnapshot(records, header ?? fail("no header"));
  for (const entry of journal) await store.appendJournal(entry);
  await store.close();
  const change = policyChange(serviceKey("shop", "orders"), "random");
  await openFileStore(join(folder, "policies"), clock).write(change);
  const endpoints = createEndpointFile(join(folder, "last-known-good"), clock, fail);
  await endpoints.save(endpoints.load() ?? fail("no endpoints"));
  for (const [name, format] of [
    ["alarms", ALARMS_FILE],
    ["consul", CONSUL_FILE],
  ] as const) {
    const file = new StateFiles(folder, quietLog).document(name, format);
    await file.save(file.load() ?? fail(`no ${name}`));
  }
  expect(
    Object.values(readFolderFiles(folder))
      .map((text) => text.split(/\s/, 2).join(" "))
      .sort(),
  ).toEqual([
    "weir-alarms 1",
    "weir-consul 1",
    "weir-journal 1",
    "weir-last-known-good 2",
    "weir-policies 7",
    "weir-snapshot 1",
  ]);
});

test.each([
  ["44ace9bc", contents.GUARDED_ROUTE],
  ["8b3cd960", contents.FALLBACK_ROUTE],
  ["8ab92e786", contents.BUFFERED_ROUTE],
  ["1f0be3109", contents.GRPC_ROUTE],
])("a Route with later fields, written by commit %s, loads completely", (commit, route) => {
  const store = openFileStore(join(copyFixturesToFolder(`${commit}/policies`), "policies"), clock);
  const { spec = "" } = store.history.get(resourceKey("Route", serviceKey("shop", "edge"))) ?? {};
  expect(routeSchema.parse(JSON.parse(spec))).toEqual(route);
});

test("a NamespaceAccess written by commit 2e5361a4 loads completely", async () => {
  const folder = copyFixturesToFolder("2e5361a4/policies");
  const store = openFileStore(join(folder, "policies"), clock);
  const key = resourceKey("NamespaceAccess", serviceKey("shop", "shop"));
  expect(NAMESPACE_ACCESS.schema.parse(JSON.parse(store.history.get(key)?.spec ?? ""))).toEqual(
    contents.NAMESPACE_ACCESS,
  );
  await store.close();
});

test.each([
  ["MeshAccess", "mesh", { default: "deny" }],
  ["Access", "orders", { allow: [{ callers: ["web"], grpc: { service: "shop.Orders" } }] }],
])(
  "release 0.4.0 cannot start from a file with this %s, until it is deleted",
  async (kind, name, content) => {
    const folder = copyFixturesToFolder("2e5361a4/policies");
    const store = openFileStore(join(folder, "policies"), clock);
    const key = resourceKey(kind, serviceKey("default", name));
    for (const [spec, version] of [
      [JSON.stringify(content), "8"],
      [undefined, "7"],
    ] as const) {
      await store.write({ key, spec, expected: "", changedBy: "test", changeId: version });
      const files = readFolderFiles(folder);
      for (const file of ["policies", "policies-guards"])
        expect(files[file]?.split(" ")[1]).toBe(version);
    }
    await store.close();
  },
);

test("a MeshAccess and a gRPC rule written by commit f0957cec0 load completely", () => {
  const stored = readResourceFile(fixturePath("f0957cec0/policies"));
  const specs = stored.map(({ key, spec = "" }) => [key, JSON.parse(spec)]);
  expect(Object.fromEntries(specs)).toEqual(contents.CLOSED_MESH);
});
