import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer as createPlainServer } from "node:http";
import { createServer } from "node:https";
import { type AddressInfo, connect } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import type { TLSSocket } from "node:tls";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { KubernetesObject } from "../../../src/shared/kubernetes/core/object.ts";
import { openKubernetes } from "../../../src/shared/kubernetes/kubernetes-api.ts";
import { proxyFromEnvironment } from "../../../src/shared/network/proxy-tunnel.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { quietLog } from "../../support/control-plane/control-plane.ts";
import { FakeClock } from "../../support/determinism/fake-clock.ts";
import { serveLocally } from "../../support/harness/local-server.ts";
import { HAS_IPV6 } from "../../support/harness/requirements.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { TestCa } from "../../support/identity/certificates.ts";
import { aFakeApiServer, kubernetesErrorReply } from "../../support/kubernetes/fake-api-server.ts";

const PODS = { apiVersion: "v1", kind: "Pod", plural: "pods" };
const pod = (name: string, app = "a") => ({
  metadata: { namespace: "shop", name, labels: { app } },
});

async function startFollowingPods(
  names: readonly string[],
  before = (_: Awaited<ReturnType<typeof aFakeApiServer>>) => {},
) {
  const [server, clock] = [await aFakeApiServer(), new FakeClock()];
  for (const name of names) server.put(PODS, pod(name));
  before(server);
  const changes: string[] = [];
  const followed = server.client(clock).follow(PODS, {
    keep: ({ metadata }: KubernetesObject) => metadata.labels?.["app"],
    onChange: (key, kept) => {
      changes.push(`${key}=${kept}`);
      if (kept === "broken") throw new Error("a listener's fault");
    },
  });
  onTestFinished(() => followed.stop());
  const until = (check: () => boolean, stepMs = 500) =>
    waitUntil("the follower", () => check() || void clock.advance(stepMs));
  return { server, followed, changes, until, clock };
}

describe("following a Kubernetes resource kind", () => {
  test("a server error is reported at once, and the next list waits for its Retry-After", async () => {
    const { followed, until, clock } = await startFollowingPods(["a"], (server) => {
      server.intercept = () =>
        server.requests.length === 1 ? kubernetesErrorReply(504, "busy") : undefined;
    });
    await until(() => followed.problem?.includes("504") === true, 0);
    const failedAtMs = clock.nowMs();
    await until(() => followed.isListed, 100);
    expect(clock.nowMs() - failedAtMs).toBeGreaterThanOrEqual(2_000);
  });

  test("the Kubernetes client lists a resource kind in pages, and then watches it", async () => {
    const { server, followed, changes, until } = await startFollowingPods(
      Array.from({ length: 250 }, (_, i) => `p${i}`),
    );
    await until(() => server.watchCount === 1, 0);
    expect([followed.objects.size, followed.isListed, followed.problem]).toEqual([
      250,
      true,
      undefined,
    ]);
    expect(server.requests.map(({ query }) => query.has("watch"))).toEqual([
      false,
      false,
      false,
      true,
    ]);
    server.put(PODS, pod("p1", "broken"));
    server.delete(PODS, "shop/p2");
    await until(() => changes.length === 252, 0);
    expect(changes.slice(250)).toEqual(["shop/p1=broken", "shop/p2=undefined"]);
  });

  test("the Kubernetes client keeps all objects during an API server outage, and reports only the changed objects after a 410", async () => {
    const { server, followed, changes, until } = await startFollowingPods(["a", "b", "c"]);
    await until(() => server.watchCount === 1, 0);
    server.stop();
    await until(() => followed.problem?.includes("ECONNREFUSED") === true);
    expect(followed.objects.size).toBe(3);
    server.delete(PODS, "shop/a");
    server.put(PODS, pod("b", "new"));
    server.compact();
    await server.start();
    await until(() => changes.length >= 5);
    expect(changes.slice(3)).toEqual(["shop/b=new", "shop/a=undefined"]);
  });

  test.each([
    ["a list that breaks off", kubernetesErrorReply(410, "expired")],
    ["a lost right", kubernetesErrorReply(403, "forbidden")],
    ["a removed kind", kubernetesErrorReply(404, "not found")],
    ["another server's 200", [200, {}] as const],
  ])("a Kubernetes watch loses no objects after %s", async (_, reply) => {
    const { server, followed, until } = await startFollowingPods(
      Array.from({ length: 101 }, (_, i) => `p${i}`),
    );
    await until(() => server.watchCount === 1, 0);
    server.stop();
    server.put(PODS, pod("p0", "new"));
    server.compact();
    let refused = 0;
    server.intercept = ({ query }) => (query.has("continue") && ++refused ? reply : undefined);
    await server.start();
    await until(() => refused >= 2);
    expect(followed.objects.size).toBe(101);
    expect(followed.problem).toBeDefined();
  });

  test("the Kubernetes client restarts a watch that has gone silent", async () => {
    const { server, followed, until } = await startFollowingPods(["a"]);
    await until(() => server.watchCount === 1, 0);
    server.silenceWatches();
    server.put(PODS, pod("b"));
    await until(() => followed.objects.has("shop/b"), 5_000);
    expect([...followed.objects.keys()]).toEqual(["shop/a", "shop/b"]);
  });

  test("after an idle watch, the Kubernetes client lists all objects again only if the server's resource versions went backwards", async () => {
    const { server, followed, until } = await startFollowingPods(["a", "b", "c"]);
    await until(() => server.watchCount === 1, 0);
    server.endWatches();
    await until(() => server.watchCount === 1);
    expect(server.requests.filter(({ query }) => query.get("limit") === "100")).toHaveLength(1);
    server.restoreEmpty();
    server.put(PODS, pod("new"));
    await until(() => !followed.objects.has("shop/a"));
    expect([...followed.objects.keys()]).toEqual(["shop/new"]);
  });

  test("the Kubernetes client detects an API server restored from a backup, even if its resource versions are higher", async () => {
    const { server, followed, until } = await startFollowingPods(["a"]);
    await until(() => server.watchCount === 1, 0);
    server.stop();
    await until(() => followed.problem !== undefined, 0);
    server.restoreEmpty();
    for (const name of ["b", "c"]) server.put(PODS, pod(name));
    await server.start();
    await until(() => !followed.objects.has("shop/a"));
    expect([...followed.objects.keys()]).toEqual(["shop/b", "shop/c"]);
  });

  test("a Kubernetes watch finds a resource kind that is installed later", async () => {
    const { server, followed, until } = await startFollowingPods(["a"], (fake) => {
      fake.intercept = () => kubernetesErrorReply(404, "not found");
    });
    await until(() => followed.isUnknownKind);
    expect(followed.isListed).toBe(false);
    server.intercept = () => undefined;
    await until(() => followed.isListed);
    expect([followed.isUnknownKind, followed.objects.size]).toEqual([false, 1]);
  });
});

describe("a Kubernetes API request", () => {
  test.each([429, 504])(
    "an API request waits as long as a %i specifies, and times out if the server hangs",
    async (status) => {
      const [server, clock] = [await aFakeApiServer(), new FakeClock()];
      const times: number[] = [];
      server.intercept = () =>
        times.push(clock.nowMs()) < 3 ? kubernetesErrorReply(status, "slow down") : "hang";
      let code: string | undefined;
      void server
        .client(clock)
        .list(PODS)
        .catch((error) => {
          code = error.code;
        });
      await waitUntil(
        "the failure",
        () => code ?? void clock.advance(times.length < 3 ? 500 : 10_000),
      );
      expect(code).toBe("TIMEOUT");
      expect(times).toHaveLength(3);
      expect((times[1] ?? 0) - (times[0] ?? 0)).toBeGreaterThanOrEqual(2_000);
    },
  );

  test("the Kubernetes client refuses to replace or remove an object that changed after it was read", async () => {
    const api = (await aFakeApiServer()).client();
    const first = await api.create<KubernetesObject>(PODS, pod("a"), "shop");
    await api.patch(PODS, first.metadata, { status: { phase: "Running" } }, "status");
    await expect(api.replace(PODS, first)).rejects.toMatchObject({ code: "ETAG_MISMATCH" });
    await expect(api.remove(PODS, { ...first.metadata, uid: "other" })).rejects.toThrow("409");
    await api.remove(PODS, first.metadata);
    await api.remove(PODS, first.metadata);
    expect(await api.get(PODS, first.metadata)).toBeUndefined();
  });
});

describe("a kubeconfig", () => {
  function opened(folder: string, cluster: object, user: object, context?: string) {
    const clusters = [
      { name: "c", cluster },
      { name: "unused", cluster: { server: "" } },
    ];
    const users = [
      { name: "u", user },
      { name: "unused", user: { exec: {} } },
    ];
    const contexts = [{ name: "x", context: { cluster: "c", user: "u" } }, { name: "unused" }];
    const paths = ["first", "missing", "second"].map((name) => join(folder, name));
    writeFileSync(join(folder, "first"), JSON.stringify({ "current-context": "x", users }));
    writeFileSync(join(folder, "second"), JSON.stringify({ contexts, clusters }));
    const fixture = { clock: systemClock, random: () => 0, log: quietLog };
    const api = openKubernetes({ context, env: { KUBECONFIG: paths.join(":") } }, fixture);
    onTestFinished(() => api.close());
    return api;
  }

  test("a kubeconfig's token file is read for each request", async () => {
    const [server, folder] = [await aFakeApiServer(), scratchFolder()];
    writeFileSync(join(folder, "token"), "old\n");
    const api = opened(folder, { server: server.url }, { tokenFile: "token" });
    await api.list(PODS);
    writeFileSync(join(folder, "token"), "new\n");
    await api.list(PODS);
    expect(server.requests.map(({ token }) => token)).toEqual(["old", "new"]);
  });

  test("a kubeconfig's exec plugin runs once, and again when its token is rejected", async () => {
    const [server, folder] = [await aFakeApiServer(), scratchFolder()];
    const script = `echo >> "$RUNS"; echo "{\\"status\\": {\\"token\\": \\"t$(/usr/bin/wc -l < "$RUNS")\\"}}"`;
    const env = [{ name: "RUNS", value: join(folder, "runs") }];
    const exec = {
      apiVersion: "client.authentication.k8s.io/v1",
      command: "/bin/sh",
      args: ["-c", script],
      env,
    };
    const api = opened(folder, { server: server.url }, { exec });
    await Promise.all([api.list(PODS), api.list(PODS)]);
    server.intercept = ({ token }) =>
      token === "t1" ? kubernetesErrorReply(401, "Unauthorized") : undefined;
    await api.list(PODS);
    expect(server.requests.map(({ token }) => token)).toEqual(["t1", "t1", "t1", "t2"]);
  });

  test.each([true, false])(
    "an exec plugin gets the cluster only with provideClusterInfo (%s)",
    async (provideClusterInfo) => {
      const [server, folder] = [await aFakeApiServer(), scratchFolder()];
      const script = `echo "$KUBERNETES_EXEC_INFO" > ${folder}/info; echo '{"status": {"token": "t"}}'`;
      const exec = {
        apiVersion: "v1",
        command: "/bin/sh",
        args: ["-c", script],
        provideClusterInfo,
      };
      const cluster = { server: server.url, "certificate-authority-data": "Y2E=" };
      const extensions = [
        { name: "client.authentication.k8s.io/exec", extension: { audience: "a" } },
      ];
      await opened(folder, { ...cluster, extensions }, { exec }).list(PODS);
      expect(JSON.parse(readFileSync(join(folder, "info"), "utf8")).spec.cluster).toEqual(
        provideClusterInfo ? { ...cluster, config: { audience: "a" } } : undefined,
      );
    },
  );

  test.each(["127.0.0.1", ...(HAS_IPV6 ? ["[::1]"] : [])])(
    "an intermediate CA verifies the server %s, and its sibling does not",
    async (host) => {
      const folder = scratchFolder();
      const root = new TestCa(folder);
      const [ca, sibling] = [
        new TestCa(folder, "cluster", root),
        new TestCa(folder, "other", root),
      ];
      const own = ca.issue({ names: "IP:127.0.0.1,IP:::1" });
      const tls = { cert: readFileSync(own.cert) + ca.pem, key: readFileSync(own.key) };
      const server = createServer(tls, (_, response) => response.end("{}"));
      const { address } = await serveLocally(server, { host: host.replace(/[[\]]/g, "") });
      const url = `https://${address}`;
      const get = ({ path }: TestCa) =>
        opened(folder, { server: url, "certificate-authority": path }, {}).get(
          PODS,
          pod("a").metadata,
        );
      expect(await get(ca)).toEqual({});
      await expect(get(sibling)).rejects.toThrow(/certificate/);
    },
  );

  test("the prompt of a kubeconfig's exec plugin is shown while the plugin waits", async () => {
    const [server, folder] = [await aFakeApiServer(), scratchFolder()];
    const signedIn = join(folder, "signed-in");
    const shown = vi.spyOn(process.stderr, "write").mockImplementation((text) => {
      if (String(text).includes("WXYZ")) writeFileSync(signedIn, "");
      return true;
    });
    onTestFinished(() => shown.mockRestore());
    const script = `echo WXYZ >&2; until [ -e ${signedIn} ]; do /bin/sleep 0.05; done; echo '{"status": {"token": "t"}}'`;
    const exec = { apiVersion: "v1", command: "/bin/sh", args: ["-c", script] };
    await opened(folder, { server: server.url }, { exec }).list(PODS);
    expect(server.requests[0]?.token).toBe("t");
  });

  test.each([
    ["https://api.example.com", "", "http://proxy:3128"],
    ["https://api.example.com", "a,.example.com", undefined],
    ["https://10.1.2.3:6443", "10.0.0.0/8", undefined],
    ["https://10.1.2.3:6443", "10.2.0.0/16", "http://proxy:3128"],
    ["https://127.0.0.1:6443", "", undefined],
  ])(
    "the Kubernetes client picks a proxy from the environment (server %s, NO_PROXY=%s, proxy: %s)",
    (server, NO_PROXY, proxy) => {
      expect(proxyFromEnvironment(server, { HTTPS_PROXY: "proxy:3128", NO_PROXY })).toBe(proxy);
    },
  );

  test("a kubeconfig supplies the client certificate, the server's CA and a proxy", async () => {
    const folder = scratchFolder();
    const ca = new TestCa(folder);
    const [own, client] = [ca.issue(), ca.issue({ commonName: "operator" })];
    const tls = {
      cert: readFileSync(own.cert),
      key: readFileSync(own.key),
      ca: ca.pem,
      requestCert: true,
    };
    const server = createServer(tls, ({ socket }, response) => {
      response.end(JSON.stringify((socket as TLSSocket).getPeerCertificate().subject));
    });
    const url = `https://${(await serveLocally(server)).address}`;
    const user = {
      "client-certificate": client.cert,
      "client-key-data": readFileSync(client.key, "base64"),
    };
    const api = opened(folder, { server: url, "certificate-authority": ca.path }, user);
    expect(await api.get(PODS, { name: "a" })).toEqual({ CN: "operator" });
    const proxy = createPlainServer().listen(0, "127.0.0.1");
    proxy.on("connect", ({ url: target = "", headers }, socket) => {
      if (headers["proxy-authorization"] !== `Basic ${btoa("me:p@ss")}`)
        return void socket.end("HTTP/1.1 407 Who\r\n\r\n");
      socket.write("HTTP/1.1 200 OK\r\n\r\n");
      pipeline(socket, connect(Number(target.split(":")[1]), "127.0.0.1"), socket, () => undefined);
    });
    onTestFinished(() => void proxy.close());
    await once(proxy, "listening");
    const through = (login: string) => {
      const at = `http://${login}127.0.0.1:${(proxy.address() as AddressInfo).port}`;
      const cluster = { server: url, "certificate-authority": ca.path, "proxy-url": at };
      return opened(folder, cluster, user).get(PODS, { name: "a" });
    };
    expect(await through("me:p%40ss@")).toEqual({ CN: "operator" });
    await expect(through("")).rejects.toThrow(/the proxy .* 407/);
    await expect(opened(folder, { server: url }, user).get(PODS, { name: "a" })).rejects.toThrow(
      /certificate/,
    );
  });

  test.each([
    [{ server: "https://a" }, {}, "y", "has no context y; its contexts: x, unused"],
    [{ server: "a" }, {}, "x", "the cluster c cannot be used: server"],
    [{ server: "https://a", "proxy-url": "ftp://b" }, {}, "x", "http, https or socks5"],
    [{ server: "https://a" }, { tokenFile: "none" }, "x", "cannot read"],
  ])(
    "an invalid kubeconfig is rejected with the reason: %j %j %s",
    (cluster, user, context, message) => {
      expect(() => opened(scratchFolder(), cluster, user, context)).toThrow(message);
    },
  );
});
