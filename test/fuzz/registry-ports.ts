/** Sends mutated requests to a control plane's Consul, Eureka and Nacos APIs, and reads back the accepted data. */

import { openConsulListener } from "../../src/apps/control-plane/compat/consul/consul-listener.ts";
import { eurekaApi } from "../../src/apps/control-plane/compat/eureka/eureka-api.ts";
import type { RegistryHttpHandler } from "../../src/apps/control-plane/compat/http/registry-http.ts";
import { fromPayload } from "../../src/apps/control-plane/compat/nacos/io/nacos-server.ts";
import { nacosApi } from "../../src/apps/control-plane/compat/nacos/nacos-api.ts";
import { linearRegExp } from "../../src/routing/schema/linear-regexp.ts";
import { MeshError } from "../../src/shared/core/mesh-error.ts";
import type { Random } from "../../src/shared/core/random.ts";
import { aControlPlane, quietLog } from "../support/control-plane/control-plane.ts";
import { defaultDatacenter } from "../support/control-plane/datacenter.ts";
import { FakeClock } from "../support/determinism/fake-clock.ts";
import { mutatedJson, pick, randomEdgeCaseText } from "./json-mutations.ts";
import {
  SAMPLE_CONSUL_CHECK,
  SAMPLE_CONSUL_SERVICE,
  SAMPLE_EUREKA_INSTANCE,
  SAMPLE_NACOS_REQUESTS,
} from "./registry-messages.ts";

const CONSUL_WRITES: readonly (readonly [string, unknown])[] = [
  ["PUT v1/agent/service/register?replace-existing-checks=true", SAMPLE_CONSUL_SERVICE],
  ["PUT v1/agent/service/register", SAMPLE_CONSUL_SERVICE],
  ["PUT v1/agent/check/register", SAMPLE_CONSUL_CHECK],
  ["PUT v1/agent/check/update/service:a:4", { Status: "warning", Output: "slow" }],
  ["PUT v1/agent/check/fail/c?note=down", {}],
  ["PUT v1/agent/service/maintenance/a?enable=true&reason=repair", {}],
  ["PUT v1/agent/service/deregister/a", {}],
];

const CONSUL_READS = [
  ...["agent/services", "agent/checks", "agent/service/a", "catalog/services", "catalog/nodes"],
  ...["catalog/service/orders?tag=v1", "health/service/orders?passing=1&index=0&wait=1s"],
  ...["health/checks/orders", "health/node/127.0.0.1", "health/state/any", "health/state/critical"],
].map((path) => `GET v1/${path}`);

const EUREKA_WRITES = [
  ...["POST apps/ORDERS", "POST apps/ORDERS", "POST apps/ORDERS", "PUT apps/ORDERS/a?status=UP"],
  ...["PUT apps/ORDERS/a/status?value=DOWN", "DELETE apps/ORDERS/a/status", "DELETE apps/ORDERS/a"],
];

const EUREKA_READS = [
  "apps",
  "apps/ORDERS",
  "apps/ORDERS/a",
  "instances/a",
  "vips/orders",
  "svips/orders",
].map((path) => `GET ${path}`);

const caller = { name: "fuzzer", peer: "127.0.0.1:40000" };

/** Returns one fuzz case per registry API. A case passes its input to `note`, and rejects only on an internal error. */
export function registryApiFuzzCases(random: Random, note: (input: string) => void) {
  const clock = new FakeClock();
  const plane = aControlPlane(clock);
  const { registry } = plane.access;
  const prober = { probe: async () => ({ ok: true, detail: "" }) };
  const consul = openConsulListener({
    datacenter: defaultDatacenter,
    registry,
    clock,
    random,
    prober,
    log: quietLog,
    softwareVersion: "fuzz",
    records: plane.registry,
    contact: plane.contact,
    replicas: () => [],
    linearRegExp,
  });
  const eureka = eurekaApi(registry);
  const nacos = nacosApi(registry, clock);
  let pushFailure: unknown;
  const fail = (error: unknown): void => {
    if (!(error instanceof MeshError)) pushFailure = error;
  };
  nacos.connect(caller, { send: async (message) => void JSON.stringify(message), fail });
  const odd = (text: string): string =>
    random() < 0.03 ? randomEdgeCaseText(random).toWellFormed() : text;

  const send = async (api: RegistryHttpHandler, line: string, body = ""): Promise<void> => {
    const [method = "", target = "", search = ""] = line.split(/[ ?]/);
    const path = target.split("/").map(odd);
    const query = new URLSearchParams(
      [...new URLSearchParams(search)].map(([key, value]): [string, string] => [key, odd(value)]),
    );
    note(`${method} ${JSON.stringify(path)} ${query} ${body}`);
    const accept = pick(random, ["application/json", ""]);
    // The signal is already aborted, so blocking queries return immediately.
    const request = {
      method,
      path,
      query,
      body,
      accept,
      acceptsGzip: false,
      caller,
      signal: AbortSignal.abort(),
    };
    const answer = await unlessRefused(async () => api(request));
    if (answer?.status === 500) throw new Error(`status 500: ${answer.body}`);
    if (answer?.contentType === "application/json") JSON.parse(String(answer.body));
  };
  const readBack = async (): Promise<void> => {
    clock.advance(100);
    await send(consul.api, pick(random, CONSUL_READS));
    await send(eureka, pick(random, EUREKA_READS));
    if (pushFailure !== undefined) throw pushFailure;
  };
  return {
    async consul() {
      const [line, body] = pick(random, CONSUL_WRITES);
      await send(consul.api, line, mutatedJson(random, body));
      await readBack();
    },
    async eureka() {
      await send(
        eureka,
        pick(random, EUREKA_WRITES),
        mutatedJson(random, { instance: SAMPLE_EUREKA_INSTANCE }),
      );
      await readBack();
    },
    async nacos() {
      const [type, body] = pick(random, SAMPLE_NACOS_REQUESTS);
      const value = Buffer.from(mutatedJson(random, body));
      note(`${type} ${value}`);
      const payload = { metadata: { type: odd(type) }, body: { typeUrl: "", value } };
      JSON.stringify(await unlessRefused(async () => nacos.request(caller, fromPayload(payload))));
      await readBack();
    },
  };
}

async function unlessRefused<Result>(call: () => Promise<Result>): Promise<Result | undefined> {
  try {
    return await call();
  } catch (error) {
    if (error instanceof MeshError) return undefined;
    throw error;
  }
}
