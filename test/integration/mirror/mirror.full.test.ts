import { expect, test } from "vitest";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { aControlPlaneServer, registerEndpoint } from "../../support/mesh/mesh.ts";
import { WeirProcess } from "../../support/programs/weir-process.ts";
import {
  anEtcd,
  aZookeeper,
  hasEtcd,
  hasZookeeper,
} from "../../support/third-party/other-registries.ts";

/** Tests mirrors between a real control plane and real registries. `npm run test:clients -- mirror` adds real clients. */

const REGISTRIES = [
  {
    kind: "etcd",
    isInstalled: hasEtcd,
    start: anEtcd,
    folder: "shop",
    theirs: '{"Addr":"127.0.0.1:5000"}',
  },
  {
    kind: "zookeeper",
    isInstalled: hasZookeeper,
    start: aZookeeper,
    folder: "/services/shop",
    theirs: '{"name":"shop","id":"x","address":"127.0.0.1","port":5000}',
  },
];

async function aMirror(args: readonly string[]): Promise<WeirProcess> {
  const mirror = new WeirProcess(["mirror", ...args]);
  await mirror.line(/connected to the other registry/);
  return mirror;
}

for (const { kind, isInstalled, start, folder, theirs } of REGISTRIES) {
  test.skipIf(!isInstalled)(
    `${kind}: a mirror keeps both registries in sync after the mirror or the other registry crashes`,
    async () => {
      const [other, server] = await Promise.all([start(), aControlPlaneServer()]);
      const api = await registerEndpoint(server.address, "a", 8081);
      await registerEndpoint(server.address, "b", 8082);
      await other.put(`${folder}/x`, theirs);
      const pair = ["--to", other.address, `orders=${folder}`];

      const inWeir = async () => {
        const { instances } = await api.registry.listInstances({
          namespace: "default",
          service: "orders",
          metadata: new Map(),
        });
        return instances.map(({ instance }) => instance.id).join(" ");
      };
      const inOther = async () =>
        Object.keys(await other.list(folder))
          .sort()
          .join(" ");
      const become = (weir: string, entries: string) =>
        waitUntil(`Weir lists ${weir}, ${kind} lists ${entries}`, async () => {
          return (await inWeir()) === weir && (await inOther()) === entries;
        });
      const mark = `weir:${(await api.rights.getCaller({})).meshId}.default.orders:`;
      const lease = (instanceId: string) => ({
        namespace: "default",
        service: "orders",
        instanceId,
        registrationId: "",
      });

      const first = await aMirror([kind, "--server", server.address, ...pair]);
      await become(`a b ${kind}:x`, `${mark}a ${mark}b x`);
      await first.end("SIGKILL");
      expect([await inWeir(), await inOther()]).toEqual([`a b ${kind}:x`, `${mark}a ${mark}b x`]);

      // A new mirror takes over the killed mirror's entries. Two mirrors run at once, to show that this is harmless.
      const next = () => aMirror([kind, "--server", server.address, ...pair]);
      await Promise.all([next(), next()]);
      await registerEndpoint(server.address, "c", 8083);
      await become(`a b c ${kind}:x`, `${mark}a ${mark}b ${mark}c x`);
      await api.registry.drain({ lease: lease("a"), deadlineMs: 0 });
      await api.registry.deregister({ lease: lease("b") });
      await api.registry.deregister({ lease: lease("c") });
      await become(`a ${kind}:x`, "x");

      await other.kill();
      await api.registry.undrain({ lease: lease("a") });
      expect(await inWeir()).toBe(`a ${kind}:x`);
      await other.start();
      await become(`a ${kind}:x`, `${mark}a x`);

      await other.remove(`${folder}/x`);
      await become("a", `${mark}a`);
      await other.put(`${folder}/x`, theirs);
      await become(`a ${kind}:x`, `${mark}a x`);
    },
  );
}
