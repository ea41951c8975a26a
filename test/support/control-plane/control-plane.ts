import type { ServerHostState } from "../../../src/api/server-host.ts";
import { alarmPages } from "../../../src/apps/control-plane/alarms/alarm-views.ts";
import { AlarmMonitor } from "../../../src/apps/control-plane/alarms/alarms.ts";
import type { ControlPlaneOptions } from "../../../src/apps/control-plane/assemble.ts";
import { memoryStore } from "../../../src/apps/control-plane/resources/io/local-store.ts";
import { type ControlPlane, startControlPlane } from "../../../src/apps/control-plane/start.ts";
import type { EndpointsUpdate, WatchUpdate } from "../../../src/discovery/core/update.ts";
import type { WatchHello, WatchSession, WatchSink } from "../../../src/discovery/watch-service.ts";
import type { RegisterInput } from "../../../src/registry/core/admission.ts";
import { noRegistryStore } from "../../../src/registry/store/no-registry-store.ts";
import { NO_LOCALITY, type ServiceDefaults } from "../../../src/shared/core/instance.ts";
import type { MeshError } from "../../../src/shared/core/mesh-error.ts";
import type { OriginPosition } from "../../../src/shared/core/version-vector.ts";
import type { Log } from "../../../src/shared/log/log.ts";
import type { FakeClock } from "../determinism/fake-clock.ts";
import { anInstance } from "../registry/builders.ts";

export const quietLog: Log = { debug() {}, info() {}, warn() {}, error() {} };

/** A `ServerHostState` stub that returns only empty values. */
export const emptyServerHost: ServerHostState = {
  listeners: () => [],
  finishedCalls: () => [],
  dnsAnswers: () => new Map(),
  certificate: () => undefined,
  stateDirectory: () => ({ path: "", freeBytes: 0, totalBytes: 0, problem: "" }),
  process: () => ({
    eventLoopLagMs: 0,
    isOverloaded: false,
    heapUsedBytes: 0,
    heapLimitBytes: 0,
    containerLimitBytes: 0,
    openFiles: 0,
    openFilesLimit: 0,
  }),
};

/** A fake name resolver. Every host name resolves to the same address, except `none.local`, which fails. */
export const testResolver = {
  addresses: async (host: string) => {
    if (host === "none.local") throw new Error("no such host");
    return ["192.0.2.1"];
  },
};

const encoded = new Map<Uint8Array, WatchUpdate>();

/** Reads a frame that a replica from `aControlPlane` has sent. */
export const updateIn = (frame: Uint8Array) => encoded.get(frame) as WatchUpdate;

/** Empty alarm pages, for tests that do not involve alarms. */
export const NO_ALARMS = alarmPages({
  alarms: [],
  problems: [],
  channels: [],
  isSending: true,
  diagnose: async () => ({
    findings: [],
    checked: [],
    notChecked: [],
    serviceCount: 0,
    instanceCount: 0,
    agentCount: 0,
  }),
});

/** Returns the alarms and the diagnosis of a control plane. The monitor observes no traffic, and sends nothing. */
export function idleAlarmsOf(plane: ControlPlane): ReturnType<typeof alarmPages> {
  const settings = { channels: [], rules: {}, resolveAfterMs: 0, groupWaitMs: 0, name: "weir" };
  return alarmPages(
    new AlarmMonitor({ ...settings, plane, clock: plane.traffic.clock, log: quietLog }),
  );
}

/** Starts a complete replica on a fake clock. Its encoder lets `TestAgent` read the updates back. */
export function aControlPlane(
  clock: FakeClock,
  more: Partial<ControlPlaneOptions> = {},
): ControlPlane {
  return startControlPlane({
    replicaId: "cp",
    softwareVersion: "test",
    clock,
    log: quietLog,
    store: noRegistryStore,
    resourceStore: memoryStore(clock),
    encoder: {
      encode(update) {
        const bytes = new Uint8Array(64);
        encoded.set(bytes, update);
        return bytes;
      },
      sizeOf: () => 100_000,
    },
    host: emptyServerHost,
    resolver: testResolver,
    settleAfterMs: 0,
    ...more,
  });
}

export function aRegisterInput(of: Parameters<typeof anInstance>[0] = {}): RegisterInput {
  return { instance: anInstance(of), defaults: undefined };
}

/** A fake agent that records the updates it receives, and sends only what the test tells it to. */
export class TestAgent implements WatchSink {
  readonly frames: Uint8Array[] = [];
  readonly session: WatchSession;
  canTake = true;
  endedWith: MeshError | "ok" | undefined;
  heartbeats = 0;

  constructor(
    plane: ControlPlane,
    agentId: string,
    isDataPlane = true,
    seen: readonly OriginPosition[] = [],
    runId = "",
    more: Partial<WatchHello> = {},
  ) {
    const hello = { agentId, isDataPlane, locality: NO_LOCALITY, softwareVersion: "1", peer: "p" };
    this.session = plane.watches.open({ ...hello, seen, runId, ...more }, this);
  }

  send(frame: Uint8Array): boolean {
    this.frames.push(frame);
    return this.canTake;
  }

  heartbeat(): void {
    this.heartbeats++;
  }

  drain(): void {}

  end(error?: MeshError): void {
    this.endedWith = error ?? "ok";
    this.session.closed(false);
  }

  watch(service = "orders"): this {
    this.session.subscribe([{ namespace: "default", service, resume: undefined }]);
    return this;
  }

  /** The received updates, one line each: kind, versions, `+id` and `-id`. */
  get updateLines(): string[] {
    return this.updates.map((update) => {
      const head = `${update.kind}${update.kind === "delta" ? ` ${update.fromVersion}` : ""}>${update.version}`;
      const upserts = update.upserts.map(({ id, state }) => ` +${id}:${state}`);
      const removals = update.removals.map(({ id, reason }) => ` -${id}:${reason}`);
      return `${head}${upserts.join("")}${removals.join("")}${update.settled ? "" : " unsettled"}`;
    });
  }

  get updates(): EndpointsUpdate[] {
    return this.frames
      .map((frame) => encoded.get(frame))
      .filter((update): update is EndpointsUpdate => update?.type === "endpoints");
  }

  /** The defaults from each received service update, oldest first. */
  get defaults(): (ServiceDefaults | undefined)[] {
    return this.frames
      .map((frame) => encoded.get(frame))
      .flatMap((update) => (update?.type === "service" ? [update.defaults] : []));
  }

  /** Acknowledges all updates received so far. */
  ack(more: { held?: boolean } = {}): void {
    const last = this.updates.at(-1);
    if (last === undefined) return;
    const { namespace, service, version, chunk } = last;
    const nonce = { type: "endpoints" as const, namespace, service, version, chunk };
    this.session.acknowledge([
      { nonce, rejected: [], digestMismatch: false, held: more.held ?? false },
    ]);
  }

  inFlight(instanceId: string, registrationId: string, count: number): void {
    this.session.reportInFlight([
      { namespace: "default", service: "orders", instanceId, registrationId, count },
    ]);
  }
}
