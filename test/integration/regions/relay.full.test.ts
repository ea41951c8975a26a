import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { connect } from "node:net";
import { type ConnectionOptions, connect as connectTls } from "node:tls";
import { expect, test } from "vitest";
import { dialDestination } from "../../../src/apps/agent/gateway/relay/io/dial-destination.ts";
import { splitHostPort } from "../../../src/shared/core/host-port.ts";
import { serviceKey } from "../../../src/shared/core/names.ts";
import { CONTROL_PLANE_NAME } from "../../../src/shared/core/trust.ts";
import { RELAY_GREETING } from "../../../src/shared/listener/relay-greeting.ts";
import { relayNameOf } from "../../../src/shared/network/relay-name.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { closeAfterTest, waitForClose } from "../../support/mesh/joined-mesh.ts";
import { aControlPlaneServer } from "../../support/mesh/mesh.ts";
import { aPlainGateway } from "../../support/mesh/routed-gateway.ts";
import { twoRegions } from "../../support/mesh/two-regions.ts";
import { echoSocket, readUntilText, startTcpService } from "../../support/proxy/tcp-service.ts";

const nameOf = (service: string, port: string) =>
  relayNameOf(serviceKey("default", service), "a", port);

test("the relay leads only other regions to exported instances, also after a restart without a control plane", async () => {
  const { us, relay = expect.unreachable(), instance, caller } = await twoRegions("relay");
  await instance("a", "billing");
  const { tcp } = await instance("a");
  const web = await caller("web");
  const dial = (servername: string, more: ConnectionOptions = {}) =>
    closeAfterTest(
      connectTls({
        ...splitHostPort(relay.address),
        servername,
        rejectUnauthorized: false,
        ...more,
      }),
    );
  for (const name of ["", CONTROL_PLANE_NAME, nameOf("billing", "http"), nameOf("orders", "other")])
    await expect(once(dial(name), "secureConnect")).rejects.toThrow();
  expect(await relay.metrics()).toContain(
    'weir_agent_relay_connections_total{outcome="unknown_name"} 4',
  );

  // The region is permissive, so both of these callers could connect directly.
  for (const certificate of [{}, (await us.member("service", "default/web")).svids()[0]]) {
    const http = dial(nameOf("orders", "http"), certificate);
    http.write("GET / HTTP/1.1\r\nhost: orders.weir\r\n\r\n");
    expect(await readUntilText(http, "connected region")).toContain("403");
    await waitForClose(dial(nameOf("orders", "tcp"), certificate).resume());
  }
  expect(tcp.acceptedCount).toBe(0);

  const socket = closeAfterTest(connect(splitHostPort(us.address)));
  socket.write(RELAY_GREETING);
  await once(socket, "data");
  const createConnection = () => dial(CONTROL_PLANE_NAME, { socket, ALPNProtocols: ["h2"] });
  const session = connectHttp2(`https://${us.address}`, { createConnection }).on("error", () => {});
  const call = session.request({
    ":method": "POST",
    ":path": "/weir.v1.IdentityService/GetRoots",
    "content-type": "application/grpc",
  });
  const [headers] = await once(call.end(Buffer.alloc(5)), "response");
  expect(decodeURIComponent(headers["grpc-message"])).toContain("between regions");
  session.destroy();

  await us.stop();
  await relay.restart();
  expect((await web.post()).body).toBe("a");
});

test("the relay limits its connections, and closes silent ones", async () => {
  const { relay = expect.unreachable() } = await twoRegions("relay", {
    maxConnections: "8",
    headTimeout: "2s",
  });
  const silent = Array.from({ length: 12 }, () =>
    closeAfterTest(connect(splitHostPort(relay.address))),
  );
  await Promise.all(silent.map(waitForClose));
  expect(await relay.metrics()).toMatch(/outcome="over_limit"} [1-9]/);
  await waitUntil(async () =>
    expect(await relay.metrics()).toMatch(/relay_open_connections [0-3]\n/),
  );
});

test.each([
  [echoSocket, "does not accept relayed connections"],
  [() => {}, "no confirmation"],
])(
  "the relay forwards nothing to another program at an instance's address (%#)",
  async (accept, why) => {
    const { port } = await startTcpService(accept);
    await expect(
      dialDestination({ address: { kind: "ip", value: "127.0.0.1" }, port }, 200),
    ).rejects.toThrow(why);
  },
);

test("a relay without an identity does not start", async () => {
  const { address } = await aControlPlaneServer();
  await expect(aPlainGateway(address, { relay: "127.0.0.1:0" })).rejects.toThrow(
    "--relay needs an identity",
  );
});
