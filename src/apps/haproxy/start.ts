import { EndpointWatch } from "../../client/endpoint-watch.ts";
import { ReplicaList } from "../../client/replica-list.ts";
import { NO_LOCALITY } from "../../core/model/instance.ts";
import type { Random } from "../../core/model/random.ts";
import type { WatchSource } from "../../ports/watch-source.ts";
import { acknowledgingLate } from "./late-acknowledgements.ts";
import { type ServedBackend, ServedService, type ServedServiceWorld } from "./served-service.ts";
import { HaproxyServices } from "./watched-services.ts";

export interface HaproxyOptions {
  /** `host:port` of replicas of the control plane, tried in turn. */
  readonly controlPlane: readonly string[];
  readonly backends: readonly ServedBackend[];
  /** Name of the port of the instances. Default: the one that fits HTTP best. */
  readonly port: string | undefined;
}

export interface HaproxyWorld extends ServedServiceWorld {
  /** Stays the same after a restart. */
  readonly agentId: string;
  readonly runId: string;
  readonly softwareVersion: string;
  readonly random: Random;
  readonly watchSource: WatchSource;
  readonly usesListedReplicas: boolean;
}

/** Keeps the servers of all backends equal to the instances of their services. @returns a function that stops it */
export function followServices(options: HaproxyOptions, world: HaproxyWorld): () => void {
  const { agentId, runId, softwareVersion, clock, random, log, nameResolver } = world;
  const reportIdle = (): void => {
    for (const { key, endpoint } of services.takeIdle()) watch.becameIdle(key, endpoint);
  };
  const served = options.backends.map(
    (backend) => new ServedService({ ...backend, port: options.port, onLook: reportIdle }, world),
  );
  const services = new HaproxyServices(served);
  const watch = new EndpointWatch({
    source: acknowledgingLate(world.watchSource, ({ namespace, service }) =>
      services.applied(namespace, service),
    ),
    replicas: new ReplicaList(options.controlPlane, random, world.usesListedReplicas),
    resolver: nameResolver,
    hello: { agentId, runId, isDataPlane: true, locality: NO_LOCALITY, softwareVersion },
    services,
    clock,
    random,
    log,
  });
  for (const service of served) service.start();
  watch.start();
  return () => {
    watch.abandon();
    for (const service of served) service.stop();
  };
}
