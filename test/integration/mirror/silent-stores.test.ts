import { createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import type { ExternalRegistry } from "../../../src/apps/mirror/entry-store.ts";
import { etcdStore } from "../../../src/apps/mirror/io/etcd/etcd-store.ts";
import { encodeInt } from "../../../src/apps/mirror/io/zookeeper/jute.ts";
import { zookeeperStore } from "../../../src/apps/mirror/io/zookeeper/zookeeper-store.ts";
import { openControlPlaneAccess } from "../../../src/client/open-control-plane-access.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { quietLog } from "../../support/control-plane/control-plane.ts";
import { FakeClock } from "../../support/determinism/fake-clock.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { serveLocally } from "../../support/harness/local-server.ts";
import { RunningProcess } from "../../support/harness/running-process.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { hasEtcd } from "../../support/third-party/other-registries.ts";

/** Opens a store session. @returns an array that collects the session's events */
function follow(store: ExternalRegistry): string[] {
  const news: string[] = [];
  const session = store.open([{ path: "/orders", mark: "weir" }], {
    listed: () => news.push("listed"),
    ended: (problem) => news.push(problem),
  });
  onTestFinished(() => session.close());
  return news;
}

test("an unresponsive ZooKeeper is detected, even though pings can still be sent", async () => {
  const framed = (...fields: Buffer[]) =>
    Buffer.concat([encodeInt(Buffer.concat(fields).length), ...fields]);
  // The fake sends a session response and an empty child list, and then stays silent.
  const server = createServer((socket) => {
    socket.resume();
    socket.write(
      Buffer.concat([
        framed(Buffer.alloc(36)),
        framed(encodeInt(1), Buffer.alloc(12), encodeInt(0)),
      ]),
    );
  });
  const { address } = await serveLocally(server);
  const clock = new FakeClock();
  const news = follow(zookeeperStore([address], clock));
  await waitUntil(() => expect(news).toEqual(["listed"]));
  clock.advance(7_000);
  expect(news).toEqual(["listed"]);
  clock.advance(2_000);
  expect(news).toEqual(["listed", expect.stringContaining("the server is silent")]);
}, 60_000);

test.skipIf(!hasEtcd)(
  "an etcd watch ends when its member loses quorum",
  async () => {
    const urls = async () => `http://127.0.0.1:${await freePort()}`;
    const members = [];
    for (const name of ["a", "b"]) members.push({ name, client: await urls(), peer: await urls() });
    const cluster = members.map(({ name, peer }) => `${name}=${peer}`).join(",");
    const running = members.map(({ name, client, peer }) => {
      const flags = {
        name,
        "data-dir": scratchFolder(),
        "initial-cluster": cluster,
        "listen-client-urls": client,
        "advertise-client-urls": client,
        "listen-peer-urls": peer,
        "initial-advertise-peer-urls": peer,
      };
      const etcd = new RunningProcess(
        "etcd",
        Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`),
        {},
      );
      return etcd;
    });
    await Promise.all(running.map((etcd) => etcd.line(/ready to serve client requests/)));
    const servers = members.map(({ client }) => new URL(client).host);
    const access = openControlPlaneAccess({}, systemClock, quietLog);
    const news = follow(etcdStore({ servers, access, user: undefined, clock: systemClock }));
    await waitUntil(() => expect(news).toEqual(["listed"]));
    await running[1]?.end("SIGKILL");
    await waitUntil(() => expect(news).toEqual(["listed", expect.stringContaining("no leader")]));
  },
  180_000,
);
