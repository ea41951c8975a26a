import { AsyncLocalStorage } from "node:async_hooks";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { expect, onTestFinished, test } from "vitest";
import { aControlPlaneServer, aMesh, aServer, registerEndpoint } from "../../support/mesh/mesh.ts";

/** Traces requests like OpenTelemetry's undici instrumentation, using the async context in which each is created. */
function tracing(): AsyncLocalStorage<string> {
  const current = new AsyncLocalStorage<string>();
  const created = (message: unknown) => {
    const { request } = message as { request: { addHeader(name: string, value: string): void } };
    request.addHeader("traceparent", current.getStore() ?? "none");
  };
  subscribe("undici:request:create", created);
  onTestFinished(() => void unsubscribe("undici:request:create", created));
  return current;
}

test("a retry of a program's request belongs to the same trace as its first attempt", async () => {
  const current = tracing();
  const { address } = await aControlPlaneServer();
  const seen: unknown[] = [];
  const counts = [0, 0];
  for (const i of [0, 1]) {
    const { port } = await aServer(({ headers, socket }, response) => {
      seen.push(headers["traceparent"]);
      counts[i] = (counts[i] ?? 0) + 1;
      // The first instance resets the connection on its second request, which forces a retry.
      if (i === 0 && counts[i] === 2) socket.destroy();
      else response.end("ok");
    });
    await registerEndpoint(address, `o-${i}`, port);
  }
  const mesh = await aMesh(address, { policy: "round_robin", subscribe: ["orders"] });
  const names = ["a", "b", "c", "d"];
  for (const name of names) {
    await current.run(name, async () => (await mesh.fetch("http://orders.weir/")).text());
  }
  // With round robin, the third or fourth request is retried.
  expect([...new Set(seen)]).toEqual(names);
  expect(seen).toHaveLength(5);
});
