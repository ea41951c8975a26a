#!/usr/bin/env bash
# @grpc/grpc-js 1.14.7: weighted_round_robin sends next to nothing to a server that joins later.
#
# gRFC A58 gives an endpoint without a load report the mean weight of the others. grpc-js takes that mean for the
# endpoint's period, which is the inverse of a weight. Beside two servers of weight 1,000 the newcomer so gets one call in
# two million. Reports travel with calls, so its weight stays unknown.
#
# Seen, with three servers that report the same load, the third of which starts late:
#   round_robin: the late server got 100 of 300 calls
#   weighted_round_robin: the late server got 0 of 300 calls
#
# Needs Node 20 and npm. Fails when the behaviour has changed.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-audit --no-fund --prefix . @grpc/grpc-js@1.14.7

cat > run.mjs <<'JS'
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import grpc from "@grpc/grpc-js";

const CALLS = 300;
const method = { path: "/demo.Demo/Name", requestDeserialize: String, responseSerialize: Buffer.from };

/** A server that does not listen until `start`. */
async function aServer(name) {
  const server = new grpc.Server({ "grpc.server_call_metric_recording": 1 });
  server.addService({ method }, {
    method(call, reply) {
      call.getMetricsRecorder().recordQpsMetric(500);
      call.getMetricsRecorder().recordApplicationUtilizationMetric(0.5);
      reply(null, name);
    },
  });
  const probe = createServer().listen(0, "127.0.0.1");
  await once(probe, "listening");
  const address = `127.0.0.1:${probe.address().port}`;
  await once(probe.close(), "close");
  return { address, start: () => promisify(server.bindAsync).call(server, address, grpc.ServerCredentials.createInsecure()) };
}

async function callsOfLateServer(policy) {
  const servers = await Promise.all(["a", "b", "late"].map(aServer));
  const client = new grpc.Client(`ipv4:${servers.map(({ address }) => address)}`, grpc.credentials.createInsecure(), {
    "grpc.max_reconnect_backoff_ms": 1000,
    "grpc.service_config": JSON.stringify({ loadBalancingConfig: [{ [policy]: {} }] }),
  });
  const call = () => new Promise((resolve, reject) =>
    client.makeUnaryRequest(method.path, Buffer.from, String, "hello", (error, name) => (error ? reject(error) : resolve(name))));
  await servers[0].start();
  await servers[1].start();
  // Weights count after a blackout period of 10 s.
  for (const until = Date.now() + 12_000; Date.now() < until; await delay(20)) await call();
  await servers[2].start();
  await delay(4_000);
  let count = 0;
  for (let i = 0; i < CALLS; i++) if ((await call()) === "late") count++;
  console.log(`${policy}: the late server got ${count} of ${CALLS} calls`);
  return count;
}

assert.equal(await callsOfLateServer("round_robin"), CALLS / 3);
assert.ok((await callsOfLateServer("weighted_round_robin")) < CALLS / 100, "the late server gets calls now");
process.exit();
JS
node run.mjs
