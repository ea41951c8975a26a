/** Sends the traffic reports of a busy fleet. The messages are encoded once, so that this process needs little CPU time. */
import { Client, credentials } from "@grpc/grpc-js";
import { ackToWire, updateFromWire } from "../../src/discovery/wire/update.ts";
import {
  WatcherRole,
  WatchHello,
  WatchRequest,
  WatchResponse,
} from "../../src/gen/weir/v1/discovery.ts";
import { EMPTY_INBOUND, type ServiceTraffic } from "../../src/telemetry/core/traffic-report.ts";
import { trafficToWire } from "../../src/telemetry/wire/traffic.ts";
import { serveRemote } from "../remote.ts";
import { trafficOf } from "../telemetry/traffic.ts";
import { identity, WATCH_PATH } from "../watch/protocol.ts";

/** The interval that the replicas of a large fleet ask for. */
const REPORT_SECONDS = 3;
const SERVICES_PER_STREAM = 5;

export interface ReportersCommand {
  readonly addresses: readonly string[];
  readonly serviceCount: number;
  readonly perService: number;
}

function encode(message: WatchRequest["message"]): Buffer {
  return Buffer.from(WatchRequest.encode({ message }).finish());
}

/** Each replica hears of calls to all instances of the service, and from a third of the instances themselves. */
function reportsOf(service: number, replica: number, perService: number): ServiceTraffic[] {
  const sample = trafficOf(`s${service}`, "default/web", perService);
  const idOf = (name: string): string =>
    `i-${service * perService + Number(name.split("-").at(-1))}`;
  const endpoints = sample.endpoints.map((one) => ({ ...one, id: idOf(one.id) }));
  const requests = sample.requests.flatMap((row, i) =>
    // One report in ten of an instance has a failure.
    row.outcome === "success" || i % 20 === 1
      ? { ...row, endpoint: idOf(row.endpoint), operation: `GET /things/:id/part-${i % 3}` }
      : [],
  );
  const isOwn = (id: string): boolean => Number(id.slice(2)) % 3 === replica;
  const served = {
    ...EMPTY_INBOUND,
    namespace: sample.namespace,
    service: sample.service,
    endpoints: endpoints.filter(({ id }) => isOwn(id)),
    requests: requests.filter(({ endpoint }) => isOwn(endpoint)),
  };
  return [{ ...sample, endpoints, requests }, served].map((one) => ({
    ...one,
    seconds: REPORT_SECONDS,
  }));
}

/** Resolves when the stream has its endpoint lists. */
function report(
  address: string,
  replica: number,
  services: readonly number[],
  perService: number,
): Promise<void> {
  const client = new Client(`ipv4:${address}`, credentials.createInsecure());
  const call = client.makeBidiStreamRequest(WATCH_PATH, identity, identity);
  const hello = {
    ...WatchHello.decode(new Uint8Array()),
    agentId: `reporter-${replica}-${services[0]}`,
    role: WatcherRole.WATCHER_ROLE_DATA_PLANE,
  };
  const subscriptions = services.map((n) => ({
    namespace: "default",
    service: `s${n}`,
    resume: undefined,
  }));
  call.write(encode({ $case: "hello", value: hello }));
  call.write(encode({ $case: "subscribe", value: { all: false, subscriptions } }));
  const traffic = services.flatMap((service) => reportsOf(service, replica, perService));
  const bytes = encode({ $case: "traffic", value: trafficToWire(traffic) });
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  call.on("error", reject);
  call.on("data", (response: Buffer) => {
    const { message } = WatchResponse.decode(response);
    if (message?.$case !== "update") return;
    const update = updateFromWire(message.value);
    const nonce = { ...update, chunk: update.type === "endpoints" ? update.chunk : 0 };
    const acks = [ackToWire({ nonce, rejected: [], digestMismatch: false, held: false })];
    call.write(encode({ $case: "acknowledge", value: { acks } }));
    resolve();
  });
  const begin = (): unknown => setInterval(() => call.write(bytes), REPORT_SECONDS * 1_000);
  setTimeout(begin, Math.random() * REPORT_SECONDS * 1_000);
  return promise;
}

serveRemote<ReportersCommand>(async ({ addresses, serviceCount, perService }) => {
  const services = [...Array(serviceCount).keys()];
  for (let first = 0; first < services.length; first += SERVICES_PER_STREAM) {
    const some = services.slice(first, first + SERVICES_PER_STREAM);
    await Promise.all(
      addresses.map((address, replica) => report(address, replica, some, perService)),
    );
  }
});
