import { Client } from "@grpc/grpc-js";
import { Node } from "../../../../src/gen/envoy/config/core/v3/base.ts";
import { AggregatedDiscoveryServiceService } from "../../../../src/gen/envoy/service/discovery/v3/ads.ts";
import { DiscoveryRequest } from "../../../../src/gen/envoy/service/discovery/v3/discovery.ts";
import {
  DiscoveryServiceService,
  WatcherRole,
  WatchHello,
  WatchRequest,
} from "../../../../src/gen/weir/v1/discovery.ts";
import { waitUntil } from "../../../support/harness/wait-until.ts";
import { runCommand } from "../../../support/programs/run-command.ts";
import { accessOf, type Region } from "../region.ts";
import { INSTANCE_IPS, PORTS } from "../topology.ts";
import type { World } from "../world.ts";
import { getAs } from "./probes.ts";

/** In eu, `catalog` exists only as a failover to us. */
const NAMES = ["orders--us", "orders--edge", "catalog", "orders"];

/** Decoding no bytes gives a message with default values. */
const EMPTY = new Uint8Array();

const DNS_CLIENT = `
  const resolver = new (require("node:dns").promises.Resolver)();
  resolver.setServers(["127.0.0.1:${PORTS.dns}"]);
  for (const name of process.argv.slice(1)) resolver.resolve4(name + ".weir").then(console.log, () => {});`;

/** Asks eu for its imports in the protocols of other clients, which must get only the addresses of local instances. */
export async function checkOtherClients({ observer, regions: { eu } }: World): Promise<void> {
  await eu.settled();
  const consul = async (path: string): Promise<string> =>
    (await getAs(eu.operator, `https://${eu.address(PORTS.consul)}/v1/${path}`)).text;
  const [program = "", ...args] = [
    ...eu.machine.within,
    process.execPath,
    "-e",
    DNS_CLIENT,
    ...NAMES,
  ];
  const responses = {
    "an agent without the capability": await watchAsOlderAgent(eu),
    "an xDS client": await watchOverXds(eu),
    "a Consul client": String(
      await Promise.all(NAMES.map((name) => consul(`health/service/${name}`))),
    ),
    "a DNS client": await runCommand(program, args),
  };
  for (const [client, text] of Object.entries(responses)) {
    observer.expect(
      "other-clients/no-imports",
      text.includes(INSTANCE_IPS.eu),
      `${client} got no local instance: ${text}`,
    );
    observer.expect(
      "other-clients/no-imports",
      !text.includes(INSTANCE_IPS.us),
      `${client} got an imported instance`,
    );
  }
  const catalog = await consul("catalog/services");
  observer.expect(
    "other-clients/no-imports",
    catalog.includes("orders") && !catalog.includes("--"),
    `the Consul catalog is ${catalog}`,
  );
}

function watchAsOlderAgent(region: Region): Promise<string> {
  const hello = {
    ...WatchHello.decode(EMPTY),
    agentId: "older-agent",
    role: WatcherRole.WATCHER_ROLE_DATA_PLANE,
  };
  const subscriptions = NAMES.map((service) => ({
    namespace: "default",
    service,
    resume: undefined,
  }));
  const requests: WatchRequest["message"][] = [
    { $case: "hello", value: hello },
    { $case: "subscribe", value: { all: false, subscriptions } },
    { $case: "subscribe", value: { all: true, subscriptions: [] } },
  ];
  return readStream(
    region,
    DiscoveryServiceService.watch.path,
    requests.map((message) => WatchRequest.encode({ message }).finish()),
  );
}

function watchOverXds(region: Region): Promise<string> {
  const request = {
    ...DiscoveryRequest.decode(EMPTY),
    node: { ...Node.decode(EMPTY), id: "xds-client" },
    typeUrl: "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment",
    resourceNames: NAMES.map((name) => `default/${name}`),
  };
  return readStream(region, AggregatedDiscoveryServiceService.streamAggregatedResources.path, [
    DiscoveryRequest.encode(request).finish(),
  ]);
}

/** Returns the undecoded responses, once they contain a local instance and the stream has become quiet. */
async function readStream(
  region: Region,
  path: string,
  requests: readonly Uint8Array[],
): Promise<string> {
  const client = new Client(
    region.address(PORTS.grpc),
    accessOf(await region.newIdentity("web")).credentials(),
  );
  const stream = client.makeBidiStreamRequest<Uint8Array, string>(
    path,
    (bytes) => Buffer.from(bytes),
    (bytes) => bytes.toString("latin1"),
  );
  const ended = new Promise((resolve) => stream.on("status", resolve));
  let [text, former] = ["", ""];
  const append = (more: unknown): void => {
    text += String(more);
  };
  stream.on("data", append).on("error", append);
  for (const request of requests) stream.write(request);
  const isComplete = (): boolean => {
    const isQuiet = text === former;
    former = text;
    if (!text.includes(INSTANCE_IPS.eu))
      throw new Error(`${path} has sent no local instance: ${text}`);
    return isQuiet;
  };
  try {
    await waitUntil(`${path} lists the local instances`, isComplete, { intervalMs: 300 });
    stream.end();
    await ended;
    return text;
  } finally {
    client.close();
  }
}
