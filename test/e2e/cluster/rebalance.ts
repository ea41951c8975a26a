import { createServer } from "node:http";
import { setTimeout as delay } from "node:timers/promises";
import type { Mesh } from "../../../src/apps/library/main.ts";
import { serveLocally } from "../../support/harness/local-server.ts";
import { startCluster, waitUntilAllSettled } from "../harness/cluster.ts";
import { buildRunOutcome, type RunOutcome, type RunScale } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";
import { WatcherPool } from "./crowd.ts";
import { ClientPlacements, startLibraryClient, startXdsClient } from "./rebalance-clients.ts";

const WITHIN_MS = 30_000;
const MIN_SHARE = 0.8;

/**
 * The limit on reconnections relative to the minimum. Small runs skip this check, because with few agents the count
 * depends on when replicas stop.
 */
const MAX_MOVED_RATIO = 1.5;

/**
 * The minimum moves per client for an even spread. Each client moves once when its replica stops. The first replica's
 * clients move again when their new replica stops. Finally, a third of all clients move to the last replica.
 */
const FEWEST_MOVES = 5 / 3;

/** Tests a rolling restart of three replicas while agents watch, register and send requests. */
export function runRebalanceTest(
  scale: RunScale,
  say: (line: string) => void,
): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const { replicas, addresses } = await startCluster(stage, { settleAfter: scale.settleAfter });
    await waitUntilAllSettled(replicas);
    const ids = replicas.map(({ id }) => id);
    const seen = {
      watch: new ClientPlacements(),
      attach: new ClientPlacements(),
      xds: new ClientPlacements(),
    };
    const isFullScale = scale.settleAfter === undefined;
    const agents = isFullScale ? 300 : 60;
    const meshes = await startFleet(stage, agents, addresses, seen);
    for (let i = 0; i < agents * 0.3; i++) await startXdsClient(stage, i, replicas, seen.xds);
    const traffic = startTraffic(stage, meshes, addresses);
    const spread = () =>
      Object.entries(seen)
        .map(([kind, where]) => `${kind} ${where.counts(ids).join("/")}`)
        .join(", ");
    for (const replica of replicas) {
      stage.note(`${spread()}; ${replica.id} restarts`);
      replica.program().signal("SIGTERM");
      await replica.program().exited;
      await replica.restart();
      await waitUntilAllSettled(replicas);
    }
    const shareMin = () => Math.min(seen.watch.shareMin(ids), seen.attach.shareMin(ids));
    const settledAtMs = performance.now();
    let evenAfterMs = 0;
    for (let passedMs = 0; passedMs < WITHIN_MS; passedMs = performance.now() - settledAtMs) {
      if (shareMin() < MIN_SHARE) evenAfterMs = passedMs;
      else if (!isFullScale && seen.xds.shareMin(ids) >= MIN_SHARE) break;
      await delay(100);
    }
    stage.note(spread());
    const ratioOf = ({ moves, size }: ClientPlacements) => moves / (FEWEST_MOVES * size);
    const figures = {
      agents,
      share_min: rounded(shareMin()),
      moved_ratio: rounded(Math.max(ratioOf(seen.watch), ratioOf(seen.attach))),
      even_after_s: rounded(evenAfterMs / 1_000),
      xds_clients: seen.xds.size,
      xds_share_min: rounded(seen.xds.shareMin(ids)),
      xds_moved_ratio: rounded(ratioOf(seen.xds)),
      ...traffic(),
    };
    const shortfalls = [
      figures.share_min < MIN_SHARE && `a replica has ${figures.share_min} of its share`,
      figures.xds_share_min < MIN_SHARE &&
        `a replica has ${figures.xds_share_min} of its xDS share`,
      isFullScale &&
        figures.moved_ratio > MAX_MOVED_RATIO &&
        `${figures.moved_ratio} times the fewest moves`,
      figures.failed > 0 && `${figures.failed} requests failed`,
      figures.lost > 0 && `${figures.lost} registrations were lost`,
    ];
    return buildRunOutcome(
      "rebalance",
      figures,
      shortfalls.filter((line) => line !== false),
    );
  });
}

/** Starts library clients that each register one instance: three of `app`, and the rest of `fleet`. */
async function startFleet(
  stage: Stage,
  count: number,
  addresses: readonly string[],
  seen: Readonly<Record<string, ClientPlacements>>,
): Promise<Mesh[]> {
  const meshes: Mesh[] = [];
  for (let i = 0; i < count; i++) {
    const server = createServer((request, response) =>
      request.resume().on("end", () => response.end()),
    );
    const { port } = await serveLocally(server);
    const mesh = await startLibraryClient(stage, `agent-${i}`, addresses, seen);
    await mesh.register({ service: i < 3 ? "app" : "fleet", id: `instance-${i}`, port });
    meshes.push(mesh);
  }
  return meshes;
}

/** Sends POSTs from the clients in turn, and counts removed instances at each replica. @returns a function that reads the counts */
function startTraffic(stage: Stage, meshes: readonly Mesh[], addresses: readonly string[]) {
  let lost = 0;
  const crowd = new WatcherPool(stage, {
    watches() {},
    saw(_watcher, changes) {
      lost += changes.filter(({ kind }) => kind === "removed").length;
    },
  });
  crowd.add(
    addresses.map((at, i) => ({ id: `watcher-${i}`, replicas: [at], services: ["app", "fleet"] })),
  );
  const load = stage.load({ everyMs: 20 }, async (turn) => {
    const mesh = meshes[turn % meshes.length] as Mesh;
    const response = await mesh.fetch("http://app.weir/", { method: "POST", body: "x" });
    await response.text();
    if (!response.ok) throw new Error(`status ${response.status}`);
  });
  return () => ({ requests: load.sentCount, failed: load.failures.length, lost });
}

function rounded(figure: number): number {
  return Math.round(figure * 100) / 100;
}
