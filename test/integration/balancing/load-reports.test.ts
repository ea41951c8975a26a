import type { RequestListener } from "node:http";
import { request } from "undici";
import { expect, test } from "vitest";
import { reportLoad } from "../../../src/apps/library/main.ts";
import { NO_LOCALITY } from "../../../src/shared/core/instance.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { aControlPlaneServer, aMesh, registerEndpoint } from "../../support/mesh/mesh.ts";
import {
  endpointAtPort,
  startProxy,
  startServer,
  type TestProxy,
} from "../../support/proxy/proxy.ts";

const REPORT = "endpoint-load-metrics";
const OPTIONS = "endpoint-load-metrics-format";

/** Starts a server that reports its load. @returns its port */
async function aLoadReportingServer(listener: RequestListener): Promise<number> {
  const { server, port } = await startServer(listener);
  reportLoad(server);
  return port;
}

/** @param zone the agent's zone; the first endpoint is in zone `a`, the others in `b` */
async function anAgent(
  ports: readonly number[],
  policy: "adaptive" | "random" = "adaptive",
  zone = "",
) {
  const endpoints = ports.map((port, i) => ({
    ...endpointAtPort(`e${i}`, port),
    locality: { ...NO_LOCALITY, zone: i === 0 ? "a" : "b" },
  }));
  const settings = { policy, locality: { ...NO_LOCALITY, zone } };
  const proxy: TestProxy = await startProxy(endpoints, { settings });
  const ask = async (headers: Record<string, string> = {}) => {
    const answer = await request(proxy.url, { headers: { host: "orders.weir", ...headers } });
    return { headers: answer.headers, text: await answer.body.text() };
  };
  return { proxy, ask };
}

test("an agent requests and uses load reports, and strips them from responses", async () => {
  const port = await aLoadReportingServer((incoming, response) =>
    response.end(incoming.headers[OPTIONS]),
  );
  const { proxy, ask } = await anAgent([port, port]);
  const { headers, text } = await ask();
  expect(text).toBe("TEXT");
  expect(headers[REPORT]).toBeUndefined();
  const reports = [...proxy.service.loads].flatMap(({ report }) => report ?? []);
  expect(reports).toHaveLength(1);
  expect(reports[0]).toMatchObject({ errorRate: 0 });
});

test("a client that requests a load report receives it through the agent", async () => {
  const port = await aLoadReportingServer((_incoming, response) =>
    response.writeHead(200, { a: "b" }).end(),
  );
  const { headers } = await (await anAgent([port])).ask({ [OPTIONS]: "TEXT" });
  expect(headers[REPORT]).toMatch(/^TEXT .*named_metrics\.in_flight:0[.,]/);
});

test("an agent requests no load reports for a policy that does not use them", async () => {
  const port = await aLoadReportingServer((incoming, response) =>
    response.end(incoming.headers[OPTIONS] ?? "no"),
  );
  expect((await (await anAgent([port], "random")).ask()).text).toBe("no");
});

test.each([
  { zone: "", before: "go anywhere", least: 0 },
  { zone: "a", before: "stay in their zone", least: 90 },
])(
  "requests normally $before, but avoid an instance that other clients keep busy",
  async ({ zone, least }) => {
    const waiting: (() => void)[] = [];
    const counts = [0, 0, 0];
    const ports = await Promise.all(
      counts.map((_, i) =>
        aLoadReportingServer((incoming, response) => {
          if (incoming.url === "/wait") waiting.push(() => response.end());
          else {
            counts[i] = (counts[i] ?? 0) + 1;
            response.end();
          }
        }),
      ),
    );
    const { ask } = await anAgent(ports, "adaptive", zone);
    for (let i = 0; i < 100; i++) await ask();
    expect(counts[0]).toBeGreaterThanOrEqual(least);
    counts.fill(0);
    // These requests bypass the agent, as another client's requests would.
    const busy = Array.from({ length: 20 }, () => request(`http://127.0.0.1:${ports[0]}/wait`));
    await waitUntil(() => expect(waiting.length).toBe(20));
    for (let i = 0; i < 100; i++) await ask();
    expect(counts[0]).toBeLessThan(15);
    for (const end of waiting) end();
    await Promise.all(busy.map(async (answer) => (await answer).body.dump()));
  },
);

test("the library removes load reports from responses unless the application asked for them", async () => {
  const { address } = await aControlPlaneServer();
  const port = await aLoadReportingServer((incoming, response) =>
    response.end(incoming.headers[OPTIONS]),
  );
  await registerEndpoint(address, "a", port);
  const mesh = await aMesh(address);
  const fetched = await mesh.fetch("http://orders.weir/");
  expect(await fetched.text()).toBe("TEXT");
  expect(fetched.headers.get(REPORT)).toBeNull();
  const asked = await mesh.fetch("http://orders.weir/", { headers: { [OPTIONS]: "TEXT" } });
  expect(asked.headers.get(REPORT)).toMatch(/^TEXT /);
  await asked.text();
  const { headers, body } = await request("http://orders.weir/", { dispatcher: mesh.dispatcher });
  expect(headers[REPORT]).toBeUndefined();
  await body.dump();
});
