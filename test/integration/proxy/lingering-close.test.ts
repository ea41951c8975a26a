import { once } from "node:events";
import { connect } from "node:net";
import { buffer } from "node:stream/consumers";
import { expect, test } from "vitest";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { endpointAtPort, startProxy, startServer } from "../../support/proxy/proxy.ts";

test("a late byte from the client does not cut off the last response of a connection", async () => {
  // The body exceeds what the client's side buffers, but fits into the proxy's send buffer.
  const body = Buffer.alloc(400_000, "x");
  const server = await startServer((_request, response) => response.end(body));
  const proxy = await startProxy([endpointAtPort("a", server.port)]);
  const client = connect(proxy.port, "127.0.0.1").pause();
  await once(client, "connect");
  client.write("GET / HTTP/1.1\r\nHost: orders.weir\r\nConnection: close\r\n\r\n");
  await waitUntil(() => expect(proxy.service.stats.requests.totals.success).toBe(1));
  client.write("\r\n");
  const response = await buffer(client);
  expect(response.length - response.indexOf("\r\n\r\n") - 4).toBe(body.length);
});
