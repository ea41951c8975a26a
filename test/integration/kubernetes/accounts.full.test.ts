import { X509Certificate } from "node:crypto";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { watchPodReadiness } from "../../../src/apps/agent/sidecar/io/follow-pod.ts";
import { serverConfigFrom } from "../../../src/apps/control-plane/config.ts";
import type { ManagedIdentity } from "../../../src/identity/member/managed-identity.ts";
import { loadIdentity } from "../../../src/identity/member/open-identity.ts";
import { identityInCertificate } from "../../../src/identity/tls/peer-identity.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { connectTestApi, startSecureCluster } from "../../support/identity/secure-cluster.ts";
import { kubernetesErrorReply } from "../../support/kubernetes/fake-api-server.ts";
import { aFakeTokenReviewer } from "../../support/kubernetes/service-accounts.ts";
import { WeirProcess } from "../../support/programs/weir-process.ts";
import { anInstance } from "../../support/registry/builders.ts";

async function aMesh(flags: Record<string, unknown> = {}) {
  const kubernetes = await aFakeTokenReviewer();
  const cluster = await startSecureCluster({}, { ...kubernetes.flags, ...flags });
  const { pin } = cluster.operator.trust();
  const joinAs = ({ folder, tokenFile }: ReturnType<typeof kubernetes.pod>, joinPin = pin) =>
    loadIdentity({
      ...cluster.deps,
      folder: join(folder, "id"),
      joinTokenFile: tokenFile,
      joinPin,
    });
  return { ...kubernetes, cluster, joinAs };
}

function holderOf(identity: ManagedIdentity): string {
  return identityInCertificate(new X509Certificate(identity.svids()[0].cert))?.holder ?? "";
}

describe("a pod", () => {
  it("a pod gets the service identity named after its service account, unless kubernetesRoles assigns another role", async () => {
    const { pod, joinAs } = await aMesh({ kubernetesRoles: "weir/controller=operator" });
    const ids = [];
    for (const account of ["shop/orders", "weir/controller", "shop/controller"])
      ids.push((await joinAs(pod(account))).svids().map(({ id }) => id));
    expect(ids).toEqual([
      ["spiffe://weir/ns/shop/svc/orders"],
      ["spiffe://weir/operator/weir.controller"],
      ["spiffe://weir/ns/shop/svc/controller"],
    ]);
  });

  it("a pod with a shared service account also gets the identity of its own service", async () => {
    const { pod, joinAs, cluster, server } = await aMesh();
    const [stock, other] = [pod("shop/default", "stock-1"), pod("shop/default", "cart-1")];
    stock.put("stock");
    other.put("cart", true);
    const identity = await joinAs(stock);
    expect(identity.svids().map(({ id }) => id.split("/").at(-1))).toEqual(["default", "stock"]);
    let heard = "";
    onTestFinished(
      watchPodReadiness(identity, [cluster.address], systemClock, ({ state, current }) => {
        heard = `${state} ${current}`;
      }),
    );
    const until = (state: string) => waitUntil(state, () => heard === state);
    await until("not-ready true");
    stock.put("stock", true);
    await until("ready true");
    server.stop();
    await until("ready false");
    server.intercept = () => kubernetesErrorReply(403, "forbidden");
    await server.start();
    await until("unavailable false");
  });

  it("a pod with the controller role may only register instances and write Routes", async () => {
    const { pod, joinAs, cluster } = await aMesh({ kubernetesRoles: "weir/controller=controller" });
    const instance = anInstance({ address: { kind: "ip", value: "192.0.2.1" } });
    const registration = { instance, defaults: undefined, leaseToken: new Uint8Array() };
    const former = connectTestApi(cluster.address, {
      member: await cluster.member("operator", "weir.controller"),
    });
    await former.registry.register(registration);
    const api = connectTestApi(cluster.address, { member: await joinAs(pod("weir/controller")) });
    await api.registry.register(registration);
    const apply = (kind: string, spec: object) => {
      const name = { kind, namespace: "default", name: "orders" };
      const unset = { etag: "", revision: 0n, changedBy: "", changedAt: undefined };
      const resources = [{ name, spec: JSON.stringify(spec), ...unset }];
      return api.resources.applyResources({
        resources,
        validateOnly: true,
        requestId: "",
        sources: [],
      });
    };
    await apply("Route", { rules: [{ backends: [{ service: "orders" }] }] });
    await expect(apply("Access", { mode: "permissive" })).rejects.toThrow(
      "the role controller allows",
    );
    await expect(api.identity.setMode({ mode: "permissive" })).rejects.toThrow("may not change");
    await expect(api.identity.getAuthority({})).rejects.toThrow("lacks the right inspect");
  });

  it("a pod with the operator role gets that identity from weir join", async () => {
    const { pod, cluster } = await aMesh({ kubernetesRoles: "ci/deployer=operator" });
    const { folder, tokenFile } = pod("ci/deployer");
    const own = ["--identity", join(folder, "id"), "--server", cluster.address];
    const account = ["--join-token-file", tokenFile, "--join-pin", cluster.operator.trust().pin];
    const joining = new WeirProcess(["join", ...own, ...account], { cwd: folder });
    expect([await joining.exited, joining.stderr]).toEqual([0, ""]);
    const asking = new WeirProcess(["whoami", ...own], { cwd: folder });
    await asking.exited;
    expect(asking.stdout).toContain("operator/ci.deployer");
  });

  it("a strict mesh reports an instance without an agent as accepting plaintext", async () => {
    const { cluster } = await aMesh();
    const api = cluster.api();
    await api.registry.register({
      instance: anInstance(),
      defaults: undefined,
      leaseToken: new Uint8Array(),
    });
    const seen = async () =>
      (await api.admin.listCallers({ namespace: "default", service: "" })).services;
    expect(await seen()).toMatchObject([{ isStrict: true, plaintextCount: 1 }]);
    await api.identity.setMode({ mode: "permissive" });
    expect(await seen()).toMatchObject([{ isStrict: false, plaintextCount: 1 }]);
  });

  it("a pod can renew its certificate with its current Kubernetes token, even after a root rotation, until the pod is deleted", async () => {
    const { pod, joinAs, cluster } = await aMesh();
    const orders = pod("shop/orders");
    const identity = await joinAs(orders);
    const [holder, [{ cert }]] = [holderOf(identity), identity.svids()];
    const rotation = { step: "root", caCert: "", caKey: "", certificateTtlSeconds: 0 };
    await cluster.api().identity.rotate(rotation);
    orders.replaceToken();
    await identity.renew();
    expect(identity.svids()[0].cert).not.toBe(cert);
    expect(holderOf(identity)).toBe(holder);
    orders.remove();
    // The replica's own certificate follows a rotation within a second.
    await waitUntil(async () =>
      expect(await identity.renew().catch(String)).toContain(
        "Kubernetes refused the token: invalid token",
      ),
    );
    const copy = await cluster.identityIn(join(orders.folder, "id"));
    await expect(copy.renew()).rejects.toThrow("a pod renews with its --join-token-file");
  });

  it("a pod keeps its identity across a restart while the API server is down, and renews afterwards", async () => {
    const { pod, joinAs, server } = await aMesh();
    const orders = pod("shop/orders");
    const [{ cert }] = (await joinAs(orders)).svids();
    server.stop();
    const restarted = await joinAs(orders);
    await expect(restarted.renew()).rejects.toMatchObject({ code: "NOT_SYNCED" });
    expect(restarted.svids()[0].cert).toBe(cert);
    await server.start();
    await restarted.renew();
    expect(restarted.problem).toBe("");
  });

  it("a pod can be revoked alone, or with all pods of its account", async () => {
    const { pod, joinAs, cluster } = await aMesh();
    const [first, second] = [await joinAs(pod("shop/orders")), await joinAs(pod("shop/orders"))];
    await cluster.api().identity.revoke({ name: holderOf(first), all: false, validateOnly: false });
    await expect(first.renew()).rejects.toThrow("was revoked");
    await second.renew();
    await cluster.api().identity.revoke({
      name: holderOf(first).split(".")[0] ?? "",
      all: false,
      validateOnly: false,
    });
    await expect(joinAs(pod("shop/orders"))).rejects.toThrow("was revoked");
  });

  it("a pod's join fails if its token has the wrong audience or the server has the wrong CA", async () => {
    const { pod, joinAs, server } = await aMesh();
    await expect(joinAs(pod("shop/orders"), "x".repeat(43))).rejects.toThrow("nothing was sent");
    expect(server.requests).toEqual([]);
    await expect(joinAs(pod("shop/orders", "pod-1", "api"))).rejects.toThrow("Kubernetes refused");
  });

  it("a pod gets a clear error when joining by service account is disabled or misconfigured", async () => {
    const { pod, joinAs, cluster } = await aMesh({
      kubernetesAccounts: false,
      kubeconfig: undefined,
    });
    const orders = pod("shop/orders");
    await expect(joinAs(orders)).rejects.toThrow("start the replicas with --kubernetes-accounts");
    const half = { ...cluster.deps, folder: orders.folder, joinTokenFile: orders.tokenFile };
    await expect(loadIdentity(half)).rejects.toThrow(
      "--join-token-file and --join-pin go together",
    );
    await expect(loadIdentity({ ...half, join: "token" })).rejects.toThrow("but not both");
  });
});

it.each([
  [{ kubernetesRoles: "a/b=operator" }, "has no effect without --kubernetes-accounts"],
  [{ kubernetesAccounts: true }, "needs a CA in --state-dir"],
  [{ kubernetesAccounts: true, kubernetesRoles: "a/b=root" }, "is not NAMESPACE/ACCOUNT=ROLE"],
  [
    { kubernetesAccounts: true, stateDir: "s", kubernetesFounder: "a" },
    "kubernetesPinMap: is missing",
  ],
])("a replica rejects the invalid Kubernetes settings %j", (flags, message) => {
  expect(() => serverConfigFrom({ flags, env: {} })).toThrow(message);
});
