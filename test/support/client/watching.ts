import { EndpointWatch } from "../../../src/client/endpoint-watch.ts";
import { FirstListing } from "../../../src/client/first-listing.ts";
import { ReplicaList } from "../../../src/client/replica-list.ts";
import { ServiceTable } from "../../../src/proxy/upstream/service-table.ts";
import type {
  ServiceSettings,
  UpstreamService,
} from "../../../src/proxy/upstream/upstream-service.ts";
import { NO_LOCALITY } from "../../../src/shared/core/instance.ts";
import { FakeClock } from "../determinism/fake-clock.ts";
import { FakeLog, FakeWatchSource } from "./fake-streams.ts";

const SETTINGS: ServiceSettings = {
  policy: "round_robin",
  connectTimeoutMs: 1_000,
  requestTimeoutMs: 1_000,
  idleTimeoutMs: 1_000,
  retryAttempts: 0,
  maxConnectionsPerEndpoint: 10,
};

/** Starts a watch of `orders` on a fake server, and returns it with the service table that it fills. */
export function startOrdersWatch(
  options: {
    wantsAll?: boolean;
    isListed?: boolean;
    services?: string[];
    save?: () => Promise<void>;
  } = {},
) {
  const clock = new FakeClock();
  const log = new FakeLog();
  const source = new FakeWatchSource();
  const table = new ServiceTable({
    clock,
    log,
    wantsAll: options.wantsAll ?? false,
    settingsOf: () => SETTINGS,
    isPolicyFixed: () => false,
    onSubscribe: (namespace, service) => watch.subscribe(namespace, service),
    onForget: (namespace, service) => watch.unsubscribe(namespace, service),
    onIdle: (key, idle) => watch.becameIdle(key, idle),
    onChange: () => undefined,
  });
  const listing = new FirstListing(clock, () => 0.5);
  const watch = new EndpointWatch({
    listing: options.isListed ? listing : undefined,
    source,
    replicas: new ReplicaList(["one:1"], () => 0),
    hello: { agentId: "a1", isDataPlane: true, locality: NO_LOCALITY, softwareVersion: "1" },
    services: table,
    requests: table,
    save: options.save,
    clock,
    random: () => 0,
    log,
  });
  for (const service of options.services ?? ["orders"]) table.subscribe("default", service);
  watch.start();
  return { clock, log, source, table, watch, listing };
}

export function upstreamOf(table: ServiceTable): UpstreamService {
  const upstream = table.lookup("default", "orders");
  if (upstream === undefined) throw new Error("orders has no answer yet");
  return upstream;
}
