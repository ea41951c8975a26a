// A minimal agent: an HTTP proxy for one service. docs/tasks/writing-an-agent.md explains it.
// Usage: node agent.mjs SERVICE PORT [REPLICA...]
import { randomUUID } from "node:crypto";
import http from "node:http";
import { pipeline } from "node:stream";
import grpc from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";

const [service, port, ...replicas] = process.argv.slice(2);
const includeDirs = [`${import.meta.dirname}/../../proto`];
// Hashes have 64 bits, which a JavaScript number cannot hold.
const options = { includeDirs, longs: String, enums: String, defaults: true };
const { weir } = grpc.loadPackageDefinition(loadSync("weir/v1/discovery.proto", options));
const hello = { agentId: "example", runId: randomUUID(), role: "WATCHER_ROLE_DATA_PLANE" };

const listed = new Map(); // The endpoints that the replica lists, by id.
let routed = new Map(); // The same, plus endpoints that an unsettled replica has not listed yet.
const requests = new Set(); // The requests in flight.
let stream, epoch, resume, chunks;

function connect(attempt) {
  const address = replicas[attempt % replicas.length] ?? "127.0.0.1:7400";
  const client = new weir.v1.DiscoveryService(address, grpc.credentials.createInsecure());
  const call = client.Watch();
  stream = call;
  // A frozen replica causes no error. Only its missing heartbeats reveal it.
  const silence = setTimeout(() => call.cancel(), 25_000);
  call.on("data", ({ welcome, update, drain, refused }) => {
    silence.refresh();
    if (welcome) epoch = welcome.epoch;
    if (update) apply(update);
    if (drain) call.cancel();
    if (drain || refused) process.stderr.write(`${(drain ?? refused).reason}\n`);
  });
  call.on("error", (error) => process.stderr.write(`${address}: ${error.message}\n`));
  call.on("status", () => {
    clearTimeout(silence);
    client.close();
    setTimeout(connect, 500 + Math.random() * 1000, attempt + 1);
  });
  call.write({ hello });
  call.write({ subscribe: { subscriptions: [{ service, resume }] } });
}

function apply(update) {
  const { type, kind, namespace, version, chunk } = update;
  chunks = chunk === 0 ? [update] : [...chunks, update];
  if (type === "RESOURCE_TYPE_ENDPOINTS" && kind !== "UPDATE_KIND_PENDING" && update.lastChunk)
    applyEndpoints(update);
  const draining = [...routed.values()].filter(({ state }) => state === "ENDPOINT_STATE_DRAINING");
  // The report precedes the acknowledgement, so that a drain never overlooks a request.
  for (const endpoint of [...draining, ...[...requests].map((one) => one.endpoint)])
    report(endpoint);
  const nonce = { type, namespace, service, version, chunk };
  stream.write({ acknowledge: { acks: [{ nonce, held: routed.size > listed.size }] } });
}

function applyEndpoints({ kind, settled, version, digest, positions }) {
  if (kind === "UPDATE_KIND_SNAPSHOT" || kind === "UPDATE_KIND_ABSENT") listed.clear();
  for (const { removals, upserts } of chunks) {
    for (const { id } of removals) for (const set of [listed, routed]) set.delete(id);
    for (const endpoint of upserts) listed.set(endpoint.id, endpoint);
  }
  routed = new Map(settled ? listed : [...routed, ...listed]);
  resume = { epoch, version, digest };
  // Keeps the newest position of each replica, because a lagging replica reports older positions.
  const seen = [...(hello.seen ?? []), ...positions];
  seen.sort((a, b) => a.epoch - b.epoch || a.sequence - b.sequence);
  hello.seen = [...new Map(seen.map((one) => [one.replicaId, one])).values()];
  process.stdout.write(`${kind} ${[...routed.keys()].sort()}\n`);
}

function isServing({ state }) {
  return state === "ENDPOINT_STATE_HEALTHY" || state === "ENDPOINT_STATE_SUSPECT";
}

// Reports the number of requests in flight to an endpoint that is draining or removed.
function report({ id, registrationId }) {
  const current = routed.get(id);
  if (current?.registrationId === registrationId && isServing(current)) return;
  const count = [...requests].filter(
    (one) => one.endpoint.registrationId === registrationId,
  ).length;
  stream.write({ inFlight: { endpoints: [{ service, instanceId: id, registrationId, count }] } });
}

// Picks at random, in proportion to weight. A draining endpoint is the last resort.
function pick() {
  const rank = (one) => (isServing(one) ? one.priority : 128);
  const usable = [...routed.values()].filter((one) => one.weight && !/UNHEALTHY/.test(one.state));
  const drawn = usable.map((one) => ({ ...one, key: Math.random() ** (1 / one.weight) }));
  return drawn.sort((a, b) => rank(a) - rank(b) || b.key - a.key)[0];
}

const proxy = http.createServer((request, response) => {
  const entry = { endpoint: pick() };
  if (!entry.endpoint) return response.writeHead(503).end("no endpoint is available\n");
  const { address, ports } = entry.endpoint;
  const target = { host: address.ip ?? address.hostname, port: ports[0]?.port };
  const { method, url: path, headers } = request;
  const upstream = http.request({ ...target, socketPath: address.unixPath, method, path, headers });
  requests.add(entry);
  report(entry.endpoint);
  upstream.on("response", (r) =>
    pipeline(r, response.writeHead(r.statusCode, r.headers), () => {}),
  );
  upstream.on("error", () => response.headersSent || response.writeHead(502).end());
  response.on("close", () => {
    upstream.destroy();
    requests.delete(entry);
    report(entry.endpoint);
  });
  request.pipe(upstream);
});
proxy.listen(Number(port), "127.0.0.1", () => connect(0));

// Half-closing the stream tells the replica that this agent sends no more requests.
function leave() {
  stream.end();
  setTimeout(process.exit, 500);
}
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => proxy.close(leave));
