/** `application.ts PROTOCOL HOST PORT REGISTRY...`: an HTTP server that stays registered as that registry's clients do. */
import { createServer } from "node:http";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import { credentials } from "@grpc/grpc-js";
import {
  BiRequestStreamClient,
  type Payload,
  RequestClient,
} from "../../../src/gen/nacos/nacos_grpc_service.ts";

const [protocol = "", host = "", portText = "", ...registries] = process.argv.slice(2);
const port = Number(portText);
const id = `${protocol}-${host}`;
let turn = 0;
let isLeaving = false;

/** Tries the replicas in turn. @returns the status; 0 if none answered */
async function call(method: string, path: string, body?: object): Promise<number> {
  for (let left = registries.length; left > 0; left--, turn++) {
    const url = `http://${registries[turn % registries.length]}${path}`;
    const request = {
      method,
      body: body ? JSON.stringify(body) : null,
      signal: AbortSignal.timeout(2_000),
    };
    const status = await fetch(url, request).then(
      (response) => response.text().then(() => response.status),
      () => 0,
    );
    if (status > 0 && status < 500) return status;
  }
  return 0;
}

async function stayInConsul(): Promise<void> {
  const Check = { HTTP: `http://${host}:${port}/health`, Interval: "1s" };
  const service = { Name: protocol, ID: id, Address: host, Port: port, Check };
  while ((await call("PUT", "/v1/agent/service/register", service)) !== 200) await delay(500);
}

async function stayInEureka(): Promise<void> {
  const leaseInfo = { renewalIntervalInSecs: 1, durationInSecs: 15 };
  const instance = {
    instanceId: id,
    hostName: host,
    ipAddr: host,
    port: { $: port, "@enabled": "true" },
    leaseInfo,
  };
  for (let isKnown = false; !isLeaving; await delay(1_000)) {
    if (isKnown) isKnown = (await call("PUT", `/eureka/apps/${protocol}/${id}`)) !== 404;
    else isKnown = (await call("POST", `/eureka/apps/${protocol}`, { instance })) === 204;
  }
}

async function stayInNacos(): Promise<void> {
  const payload = (type: string, body: object): Payload => ({
    metadata: { type },
    body: { typeUrl: "", value: Buffer.from(JSON.stringify(body)) },
  });
  const registration = {
    namespace: "public",
    groupName: "DEFAULT_GROUP",
    serviceName: protocol,
    type: "registerInstance",
    instance: { ip: host, port },
  };
  for (; ; await delay(500)) {
    const to = [
      registries[turn++ % registries.length] ?? "",
      credentials.createInsecure(),
    ] as const;
    const requests = new RequestClient(...to, { "grpc.use_local_subchannel_pool": 1 });
    const stream = new BiRequestStreamClient(...to, {
      channelOverride: requests.getChannel(),
    }).requestBiStream();
    const request = promisify<Payload, Payload>(requests.request.bind(requests));
    const send = (type: string, body: object): Promise<boolean> =>
      request(payload(type, body)).then(
        (answer) => JSON.parse(Buffer.from(answer.body?.value ?? []).toString()).success,
        () => false,
      );
    stream
      .on("error", () => undefined)
      .resume()
      .write(payload("ConnectionSetupRequest", {}));
    await delay(200);
    if (await send("InstanceRequest", registration))
      while (await send("HealthCheckRequest", {})) await delay(1_000);
    stream.cancel();
    requests.close();
  }
}

createServer((_, response) => response.writeHead(200, { "x-instance": host }).end()).listen(
  port,
  host,
);
async function leave(): Promise<void> {
  isLeaving = true;
  if (protocol === "consul") await call("PUT", `/v1/agent/service/deregister/${id}`);
  if (protocol === "eureka") await call("DELETE", `/eureka/apps/${protocol}/${id}`);
}

process.once("SIGTERM", () => void leave().finally(() => process.exit(0)));
if (protocol === "consul") await stayInConsul();
if (protocol === "eureka") await stayInEureka();
if (protocol === "nacos") await stayInNacos();
