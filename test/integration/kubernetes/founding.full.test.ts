import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { activeRoot } from "../../../src/apps/control-plane/identity/core/authority.ts";
import { LocalAuthority } from "../../../src/apps/control-plane/identity/io/state/local-authority.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { startReplicaIn } from "../../support/identity/secure-cluster.ts";
import { aFakeTokenReviewer } from "../../support/kubernetes/service-accounts.ts";
import { NatsServerProcess } from "../../support/replication/nats-server.ts";

const MAPS = { plural: "configmaps" };

test("replicas that start at the same time in Kubernetes create a single CA", async () => {
  const nats = await NatsServerProcess.start({ hasJetStream: true });
  onTestFinished(() => nats.stop());
  const { server, pod, flags } = await aFakeTokenReviewer();
  server.put(MAPS, { metadata: { namespace: "weir", name: "ca" } });
  const peers = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const start = (n: number) => {
    const { folder, tokenFile } = pod("weir/server", `server-${n}`);
    return startReplicaIn(join(folder, "state"), {
      ...flags,
      nats: nats.url,
      replicaId: `server-${n}`,
      joinTokenFile: tokenFile,
      listen: peers[n],
      advertise: peers[n],
      kubernetesPeers: peers.join(","),
      kubernetesRoles: "weir/server=replica",
      kubernetesPinMap: "weir/ca",
      kubernetesFounder: "server-0",
    });
  };
  const stateOf = ({ stateDir }: { stateDir: string }) => {
    const { authority } = new LocalAuthority(stateDir).read() ?? expect.fail("it has no CA");
    const replicas = authority.replicas.map(({ replicaId }) => replicaId).sort();
    return { pin: activeRoot(authority).pin, mode: authority.mode, replicas };
  };

  const [second, first] = await Promise.all([start(1), start(0)]);
  const { pin } = stateOf(first);
  expect(stateOf(second)).toMatchObject({ pin, mode: "strict" });
  expect(server.all(MAPS)).toMatchObject([{ data: { pin } }]);

  await first.stop();
  const replicas = ["server-0", "server-1"];
  expect(stateOf(await start(0))).toEqual({ pin, mode: "strict", replicas });
});
