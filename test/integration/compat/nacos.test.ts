import { credentials } from "@grpc/grpc-js";
import { expect, onTestFinished, test } from "vitest";
import { connectApi } from "../../../src/client/grpc/api-client.ts";
import {
  BiRequestStreamClient,
  type Payload,
  RequestClient,
} from "../../../src/gen/nacos/nacos_grpc_service.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { aControlPlaneServer, aMesh, aServer, registerEndpoint } from "../../support/mesh/mesh.ts";

/** Builds a message as Nacos clients send it. `npm run test:clients` tests the real clients. */

function toPayload(type: string, body: object): Payload {
  return { metadata: { type }, body: { typeUrl: "", value: Buffer.from(JSON.stringify(body)) } };
}

const fromPayload = ({ body }: Payload) => JSON.parse(Buffer.from(body?.value ?? []).toString());

/** Creates a Nacos client that uses one connection for both requests and the push stream. */
function aClient(address = "") {
  const requests = new RequestClient(address, credentials.createInsecure());
  const channelOverride = requests.getChannel();
  const streams = new BiRequestStreamClient(address, credentials.createInsecure(), {
    channelOverride,
  });
  onTestFinished(() => requests.close());
  const stream = streams.requestBiStream();
  const hosts: number[] = [];
  stream.on("error", () => undefined);
  stream.on("data", (payload: Payload) => {
    const { serviceInfo } = fromPayload(payload);
    hosts.splice(0, hosts.length, ...serviceInfo.hosts.map(({ port }: { port: number }) => port));
  });
  stream.write(toPayload("ConnectionSetupRequest", { clientVersion: "test" }));
  const ask = (type: string, body: object) =>
    new Promise<{ resultCode: number }>((resolve, reject) => {
      requests.request(toPayload(type, body), (error, answer) =>
        error === null ? resolve(fromPayload(answer)) : reject(error),
      );
    });
  const close = () => {
    stream.cancel();
    requests.close();
  };
  return { ask, hosts, close };
}

test("Nacos clients and Weir clients discover each other's instances", async () => {
  const server = await aControlPlaneServer({ nacos: "127.0.0.1:0" });
  const { port } = await aServer((_request, response) => response.end("hello"));
  const client = aClient(server.compatListeners.nacos);
  expect(await client.ask("ServerCheckRequest", {})).toMatchObject({ resultCode: 200 });
  const instance = { ip: "127.0.0.1", port };
  const registration = { type: "registerInstance", serviceName: "greeter", instance };
  expect(await client.ask("InstanceRequest", registration)).toMatchObject({ resultCode: 200 });
  const mesh = await aMesh(server.address);
  expect(await (await mesh.fetch("http://greeter.weir/")).text()).toBe("hello");

  await client.ask("SubscribeServiceRequest", { serviceName: "orders", subscribe: true });
  await registerEndpoint(server.address, "o-1", 5001);
  await waitUntil("a push names the new instance", async () => client.hosts[0] === 5001);

  client.close();
  const api = connectApi(server.address);
  onTestFinished(() => api.close());
  await waitUntil("the instance is gone with its client", async () => {
    return (
      (
        await api.registry.listInstances({
          namespace: "default",
          service: "greeter",
          metadata: new Map(),
        })
      ).instances.length === 0
    );
  });
});

test("a server that restarts still has the instances of its Nacos clients", async () => {
  const settings = { nacos: "127.0.0.1:0", stateDir: scratchFolder() };
  const first = await aControlPlaneServer(settings);
  const client = aClient(first.compatListeners.nacos);
  const instance = { ip: "127.0.0.1", port: 5001 };
  const registration = { type: "registerInstance", serviceName: "greeter", instance };
  await client.ask("InstanceRequest", registration);
  await first.stop();
  const api = connectApi((await aControlPlaneServer(settings)).address);
  onTestFinished(() => api.close());
  expect(
    (
      await api.registry.listInstances({
        namespace: "default",
        service: "greeter",
        metadata: new Map(),
      })
    ).instances,
  ).toHaveLength(1);
});

test("a server with Nacos and tokens does not start without --tls-client-ca, because Nacos clients could not authenticate", async () => {
  const settings = { nacos: "127.0.0.1:0", tokenFile: "tokens" };
  await expect(aControlPlaneServer(settings)).rejects.toThrow("add --tls-client-ca");
});
