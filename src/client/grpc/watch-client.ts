import { Client, status } from "@grpc/grpc-js";
import { ackToWire, resumeTokenToWire, updateFromWire } from "../../discovery/wire/update.ts";
import {
  DiscoveryServiceService,
  WatcherRole,
  type WatchRequest,
  type WatchResponse,
} from "../../gen/weir/v1/discovery.ts";
import type { LimitShares } from "../../routing/core/limits/limit-spec.ts";
import { AGENT_CAPABILITIES } from "../../shared/core/capabilities.ts";
import { MeshError } from "../../shared/core/mesh-error.ts";
import { REGIONS_CAPABILITY } from "../../shared/core/regions.ts";
import { type ChannelAccess, PLAIN_ACCESS } from "../../shared/grpc/client/channel-access.ts";
import type { Destination } from "../../shared/grpc/client/destination.ts";
import { prepareStream, StreamClient } from "../../shared/grpc/client/stream-client.ts";
import { durationToMs } from "../../shared/wire/duration.ts";
import { localityToWire } from "../../shared/wire/parts.ts";
import { positionToWire } from "../../shared/wire/positions.ts";
import { statusReportToWire } from "../../shared/wire/status-report.ts";
import { tapResponseToWire } from "../../telemetry/wire/tap.ts";
import { trafficToWire } from "../../telemetry/wire/traffic.ts";
import type { AgentHello, WatchListener, WatchSource, WatchStream } from "../watch-source.ts";
import { welcomeFromWire } from "./watch-welcome.ts";

/**
 * @param access the credentials; read for each stream, so that certificates and tokens can change
 * @param path the gRPC method that serves the Watch protocol
 */
export function grpcWatchSource(
  access: ChannelAccess = PLAIN_ACCESS,
  path: string = DiscoveryServiceService.watch.path,
): WatchSource {
  return {
    open: (destination, hello, listener) =>
      openWatch({ access, path }, destination, hello, listener),
  };
}

/** The stream returned when credentials cannot be used. */
const NOT_OPEN: WatchStream = {
  subscribe() {},
  unsubscribe() {},
  acknowledge() {},
  reportInFlight() {},
  reportTraffic() {},
  heartbeat() {},
  goodbye() {},
  close() {},
};

function openWatch(
  { access, path }: { readonly access: ChannelAccess; readonly path: string },
  destination: Destination,
  hello: AgentHello,
  listener: WatchListener,
): WatchStream {
  const setup = prepareStream(access, destination);
  if ("code" in setup) {
    listener.end(setup);
    return NOT_OPEN;
  }
  const client = new Client(setup.target, setup.sockets, setup.channel);
  const { requestSerialize, responseDeserialize } = DiscoveryServiceService.watch;
  const call = client.makeBidiStreamRequest(
    path,
    requestSerialize,
    responseDeserialize,
    setup.metadata,
  );
  const stream = new StreamClient<WatchRequest>(call, client, setup, (end) => listener.end(end));
  call.on("data", (response: WatchResponse) => {
    if (!stream.isOver) receive(response, listener, stream);
  });
  stream.write({ message: { $case: "hello", value: helloToWire(hello) } });
  return watchStream(stream);
}

function helloToWire(hello: AgentHello) {
  const { agentId, runId = "", isDataPlane, locality, softwareVersion, seen = [] } = hello;
  const { metricsAddress = "", meshMetricsAddress = "", gatewayRoute = "", taps } = hello;
  const role = isDataPlane
    ? WatcherRole.WATCHER_ROLE_DATA_PLANE
    : WatcherRole.WATCHER_ROLE_OBSERVER;
  return {
    agentId,
    role,
    locality: localityToWire(locality),
    softwareVersion,
    capabilities: [
      ...AGENT_CAPABILITIES,
      ...(taps ? ["tap"] : []),
      ...(hello.failsOver ? [REGIONS_CAPABILITY] : []),
    ],
    seen: seen.map(positionToWire),
    runId,
    metricsAddress,
    meshMetricsAddress,
    gatewayRoute,
    mirror: hello.mirror && { ...hello.mirror, paths: [...hello.mirror.paths] },
    program: hello.program,
    servedServices: [...(taps?.served ?? [])],
  };
}

function receive(
  { message }: WatchResponse,
  listener: WatchListener,
  stream: StreamClient<WatchRequest>,
): void {
  switch (message?.$case) {
    case "welcome": {
      const welcome = translated(() => welcomeFromWire(message.value), stream);
      if (welcome === undefined) return;
      listener.welcome(welcome);
      return;
    }
    case "update": {
      const update = translated(() => updateFromWire(message.value), stream);
      if (update !== undefined) listener.update(update);
      return;
    }
    case "heartbeat":
      listener.heartbeat(message.value.trafficReportSeconds);
      return;
    case "limits":
      listener.limits?.(message.value as unknown as LimitShares);
      return;
    case "tap": {
      const { number, request: query, limit } = message.value;
      if (query !== undefined) listener.tap?.({ number, query, limit });
      return;
    }
    case "refused":
      listener.refused?.(message.value.subscriptions, message.value.reason);
      return;
    case "drain": {
      const { retryAfter, reason, replicas, moveTo } = message.value;
      listener.drain(durationToMs(retryAfter) ?? 0, reason, replicas, moveTo);
      return;
    }
    case "list":
      // Ignores full lists: a server sends them only in simple mode, which this client never requests.
      return;
    case undefined:
      // Ignore message types from a newer protocol. The server knows this client's version from `hello`.
      return;
  }
}

/** An invalid message ends the stream, because skipping it would leave the agent's state wrong. */
function translated<T>(translate: () => T, stream: StreamClient<WatchRequest>): T | undefined {
  try {
    return translate();
  } catch (error) {
    if (!(error instanceof MeshError)) throw error;
    stream.end({
      code: status.INVALID_ARGUMENT,
      reason: error.code,
      message: error.message,
      retryAfterMs: undefined,
      error,
    });
    return undefined;
  }
}

function watchStream(stream: StreamClient<WatchRequest>): WatchStream {
  return {
    subscribe(all, subscriptions) {
      const value = {
        all,
        subscriptions: subscriptions.map(({ namespace, service, resume }) => ({
          namespace,
          service,
          resume: resume && resumeTokenToWire(resume),
        })),
      };
      stream.write({ message: { $case: "subscribe", value } });
    },
    unsubscribe(services) {
      const subscriptions = services.map((name) => ({ ...name, resume: undefined }));
      stream.write({ message: { $case: "unsubscribe", value: { subscriptions } } });
    },
    acknowledge(acks) {
      stream.write({ message: { $case: "acknowledge", value: { acks: acks.map(ackToWire) } } });
    },
    reportInFlight(reports) {
      const value = { endpoints: [...reports] };
      stream.write({ message: { $case: "inFlight", value } });
    },
    reportTraffic(traffic, sentAtMs) {
      const value = trafficToWire(traffic, sentAtMs);
      stream.write({ message: { $case: "traffic", value } });
    },
    reportDemand(demands) {
      stream.write({ message: { $case: "demands", value: { demands: [...demands] } } });
    },
    reportStatus(report) {
      stream.write({ message: { $case: "status", value: statusReportToWire(report) } });
    },
    answerTap(answer) {
      stream.write({ message: { $case: "tap", value: tapResponseToWire(answer) } });
    },
    heartbeat(sequence) {
      stream.write({ message: { $case: "heartbeat", value: { sequence: BigInt(sequence) } } });
    },
    goodbye: () => stream.finish(),
    close: () => stream.close(),
  };
}
