import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, get, type RequestListener } from "node:http";
import { createServer as createSecureServer } from "node:https";
import type { Server } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { parse } from "yaml";
import { injectManifests } from "../../../src/apps/cli/inject/manifests.ts";
import { splitHostPort } from "../../../src/shared/core/host-port.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { TestCa } from "../../support/identity/certificates.ts";
import { anAgent } from "../../support/mesh/agent.ts";
import { aRoutedMesh } from "../../support/mesh/routed-mesh.ts";

const [POD_IP, NODE_IP] = ["127.0.0.2", "127.0.0.3"];

/** Only Linux has more than one loopback address. */
const onLinux = test.runIf(process.platform === "linux");

/** Injects a pod whose container has these fields, and runs its agent with the injected probe settings. */
async function aPod(port: number, fields: object) {
  const mesh = await aRoutedMesh();
  const pod = {
    kind: "Pod",
    metadata: { annotations: { "weir.mesh/service": "orders" } },
    spec: {
      containers: [{ name: "app", ports: [{ name: "web", containerPort: port }], ...fields }],
    },
  };
  const target = { image: "weir:1", controlPlane: ["cp:7400"], pin: "p".repeat(43) };
  const [text = ""] = injectManifests({ path: "pod", text: JSON.stringify(pod) }, target).documents;
  const { initContainers, containers } = parse(text).spec;
  const { forwarded } = JSON.parse(initContainers[0].args[2]).sidecar;
  const leaveFile = join(scratchFolder(), "leave");
  const sidecar = { host: POD_IP, port: await freePort(), leaveFile, nodeIp: NODE_IP, forwarded };
  await anAgent(mesh.address, JSON.stringify({ sidecar }));
  /** Sends a rewritten probe or hook, as the kubelet does. */
  return (field: string, localAddress = NODE_IP): Promise<number | undefined> => {
    const { path } = (containers[0][field] ?? containers[0].lifecycle[field]).httpGet;
    return new Promise((resolve, reject) => {
      get({ host: POD_IP, port: sidecar.port, path, localAddress, agent: false }, (response) =>
        resolve(response.resume().statusCode),
      ).on("error", reject);
    });
  };
}

async function listen(server: Server, port: number, host = POD_IP): Promise<void> {
  await once(server.listen(port, host), "listening");
  onTestFinished(() => void server.close());
}

onLinux.each([POD_IP, "127.0.0.1"])(
  "a TCP probe passes only once the application listens on %s",
  async (host) => {
    const port = await freePort();
    const request = await aPod(port, { startupProbe: { tcpSocket: { port: "web" } } });
    expect(await request("startupProbe")).toBe(503);
    await listen(createServer(), port, host);
    expect(await request("startupProbe")).toBe(200);
  },
);

onLinux.each(["HTTP", "HTTPS"])(
  "an %s probe keeps its headers, and is judged by the end of its redirects",
  async (scheme) => {
    const port = await freePort();
    const seen: string[] = [];
    let status = 200;
    const respond: RequestListener = ({ url, headers }, response) => {
      seen.push(`${url} ${headers.host} ${headers["x-key"]} ${headers["user-agent"]}`);
      response.writeHead(url === "/old" ? 302 : status, { location: "/new" }).end();
    };
    const { cert, key } = new TestCa(scratchFolder()).issue();
    const tls = { cert: readFileSync(cert), key: readFileSync(key) };
    await listen(
      scheme === "HTTP" ? createServer(respond) : createSecureServer(tls, respond),
      port,
    );
    const httpHeaders = [
      { name: "Host", value: "shop.example" },
      { name: "X-Key", value: "k" },
    ];
    const httpGet = { path: "/old", port, scheme, httpHeaders };
    const request = await aPod(port, { livenessProbe: { httpGet, timeoutSeconds: 60 } });
    expect(await request("livenessProbe")).toBe(200);
    expect(seen).toEqual(["/old", "/new"].map((url) => `${url} shop.example k kube-probe/1.30`));
    status = 500;
    expect(await request("livenessProbe")).toBe(503);
  },
);

onLinux("a probe that the application does not answer fails at its timeout", async () => {
  const port = await freePort();
  await listen(
    createServer(() => undefined),
    port,
  );
  const request = await aPod(port, { livenessProbe: { httpGet: { port } } });
  expect(await request("livenessProbe")).toBe(503);
});

onLinux("a gRPC probe follows the health of its service", async () => {
  // A control plane serves the gRPC health protocol.
  const { port } = splitHostPort((await aRoutedMesh()).address);
  const request = await aPod(port, {
    readinessProbe: { grpc: { port }, timeoutSeconds: 60 },
    livenessProbe: { grpc: { port, service: "missing" }, timeoutSeconds: 60 },
  });
  expect([await request("readinessProbe"), await request("livenessProbe")]).toEqual([200, 503]);
});

onLinux("only the pod's node can run a hook", async () => {
  const port = await freePort();
  const seen: unknown[] = [];
  await listen(
    createServer(({ url }, response) => response.end(void seen.push(url))),
    port,
  );
  const request = await aPod(port, {
    lifecycle: { preStop: { httpGet: { path: "/quit", port } } },
  });
  expect([await request("preStop", "127.0.0.4"), seen]).toEqual([403, []]);
  expect([await request("preStop"), seen]).toEqual([200, ["/quit"]]);
});
