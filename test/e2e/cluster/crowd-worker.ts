/** A worker process that runs many watchers. Each is a real watch client with its own connection, but no proxy. */

import { EndpointWatch } from "../../../src/client/endpoint-watch.ts";
import { grpcWatchSource } from "../../../src/client/grpc/watch-client.ts";
import { ReplicaList } from "../../../src/client/replica-list.ts";
import { type ServiceEntry, ServiceTable } from "../../../src/proxy/upstream/service-table.ts";
import type { ServiceSettings } from "../../../src/proxy/upstream/upstream-service.ts";
import type { Endpoint } from "../../../src/shared/core/endpoint.ts";
import { NO_LOCALITY } from "../../../src/shared/core/instance.ts";
import { splitServiceKey } from "../../../src/shared/core/names.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { quietLog } from "../../support/control-plane/control-plane.ts";
import { seededRandom } from "../../support/determinism/seeded-random.ts";
import type {
  ListChange,
  StartWatchersCommand,
  WatcherEvent,
  WatcherMove,
  WatcherWorkerReport,
} from "./crowd-protocol.ts";
import { LastUpdateRecorder } from "./observed-watch.ts";

const REPORT_EVERY_MS = 20;

/** Staggers the watchers' connections, because the test does not measure connection bursts. */
const OPENED_EVERY_MS = 5;

/** Placeholder settings, because the watchers never send a request. */
const SETTINGS: ServiceSettings = {
  policy: "round_robin",
  connectTimeoutMs: 1_000,
  requestTimeoutMs: 10_000,
  idleTimeoutMs: 10_000,
  retryAttempts: 0,
  maxConnectionsPerEndpoint: 1,
};

let events: WatcherEvent[] = [];
let moves: WatcherMove[] = [];

function startWatcher(options: StartWatchersCommand["watchers"][number], seed: number): void {
  const { id: watcher, replicas, services } = options;
  const random = seededRandom(seed);
  const deps = { clock: systemClock, log: quietLog };
  const table: ServiceTable = new ServiceTable({
    ...deps,
    wantsAll: false,
    settingsOf: () => SETTINGS,
    isPolicyFixed: () => true,
    onSubscribe: () => undefined,
    onForget: () => undefined,
    onIdle: (key, endpoint) => watch.becameIdle(key, endpoint),
    onChange: () => undefined,
  });
  let replicaId = "";
  const last = new LastUpdateRecorder();
  const watch = new EndpointWatch({
    ...deps,
    random,
    source: last.of(grpcWatchSource()),
    replicas: new ReplicaList(replicas, random),
    hello: { agentId: watcher, isDataPlane: true, locality: NO_LOCALITY, softwareVersion: "e2e" },
    services: table,
    requests: table,
    onConnection: (news) => {
      const now = news.isConnected ? news.replicaId : "";
      if (now !== replicaId) moves.push({ watcher, replicaId: now });
      replicaId = now;
    },
  });
  for (const service of services) {
    const entry = table.subscribe("default", service);
    if (entry !== undefined)
      follow(table, entry, last, (changes) => {
        events.push({ watcher, changes, by: last.about(changes[0]?.id) });
      });
  }
  watch.start();
}

function follow(
  table: ServiceTable,
  entry: ServiceEntry,
  last: LastUpdateRecorder,
  tell: (changes: ListChange[]) => void,
): void {
  const { service } = splitServiceKey(entry.key);
  let former = new Map<string, Endpoint>();
  table.follow(entry, () => {
    const now = new Map(entry.set.endpoints().map((endpoint) => [endpoint.id as string, endpoint]));
    const changes = changesBetween(service, former, now, (id) => last.expires(id));
    former = now;
    if (changes.length > 0) tell(changes);
  });
}

function changesBetween(
  service: string,
  former: ReadonlyMap<string, Endpoint>,
  now: ReadonlyMap<string, Endpoint>,
  expires: (registrationId: string) => boolean,
): ListChange[] {
  const changes: ListChange[] = [];
  const note = (kind: ListChange["kind"], { id, registrationId, state }: Endpoint): void => {
    const isExpired = kind === "removed" && expires(registrationId);
    changes.push({
      kind,
      service,
      id,
      registrationId,
      isExpired,
      isDraining: state === "draining",
    });
  };
  for (const [id, endpoint] of former) {
    if (now.get(id)?.registrationId !== endpoint.registrationId) note("removed", endpoint);
  }
  for (const [id, endpoint] of now) {
    const before = former.get(id);
    if (before?.registrationId !== endpoint.registrationId) note("added", endpoint);
    else if (before !== endpoint) note("changed", endpoint);
  }
  return changes;
}

setInterval(() => {
  if (events.length === 0 && moves.length === 0) return;
  const report: WatcherWorkerReport = { events, moves };
  events = [];
  moves = [];
  process.send?.(report);
}, REPORT_EVERY_MS);

process.on("message", (message) => {
  const { watchers } = message as StartWatchersCommand;
  watchers.forEach((watcher, i) => {
    setTimeout(() => startWatcher(watcher, i + 1), i * OPENED_EVERY_MS);
  });
});
// Exit when the parent process dies.
process.on("disconnect", () => process.exit(0));
