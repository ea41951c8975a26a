#!/usr/bin/env bash
# @grpc/grpc-js 1.14.7: a server that records call metrics (ORCA) reads and parses .proto files anew for every call.
#
# The cache of the parsed files is never filled. The work is synchronous, and takes several times as long as a whole call
# without it.
#
# Seen:
#   recording 0: 0 loads of orca.proto in 50 calls
#   recording 1: 50 loads of orca.proto in 50 calls
#
# Needs Node 20 and npm. Fails when the behaviour has changed.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-audit --no-fund --prefix . @grpc/grpc-js@1.14.7

cat > run.mjs <<'JS'
import assert from "node:assert/strict";
import fs from "node:fs";
import { promisify } from "node:util";
import grpc from "@grpc/grpc-js";

const CALLS = 50;
const method = { path: "/demo.Demo/Echo", requestDeserialize: String, responseSerialize: Buffer.from };

let loads = 0;
const { readFileSync } = fs;
fs.readFileSync = (file, ...rest) => {
  if (String(file).endsWith("/orca.proto")) loads++;
  return readFileSync(file, ...rest);
};

for (const recording of [0, 1]) {
  const server = new grpc.Server({ "grpc.server_call_metric_recording": recording });
  server.addService({ method }, { method: ({ request }, reply) => reply(null, request) });
  const port = await promisify(server.bindAsync).call(server, "127.0.0.1:0", grpc.ServerCredentials.createInsecure());
  const client = new grpc.Client(`127.0.0.1:${port}`, grpc.credentials.createInsecure());
  const call = () => promisify(client.makeUnaryRequest).call(client, method.path, Buffer.from, String, "hello");
  await call();
  loads = 0;
  const startedAt = performance.now();
  for (let i = 0; i < CALLS; i++) await call();
  const ms = ((performance.now() - startedAt) / CALLS).toFixed(1);
  console.log(`recording ${recording}: ${loads} loads of orca.proto in ${CALLS} calls (${ms} ms each)`);
  assert.equal(loads, recording * CALLS);
}
process.exit();
JS
node run.mjs
