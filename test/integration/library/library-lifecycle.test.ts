import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { Mesh } from "../../../src/apps/library/main.ts";
import { connectApi } from "../../../src/client/grpc/api-client.ts";
import { quietLog } from "../../support/control-plane/control-plane.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { RunningProcess } from "../../support/harness/running-process.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { aControlPlaneServer, aMesh, aServer, registerEndpoint } from "../../support/mesh/mesh.ts";

const WITHIN_MS = 20_000;

async function states(address: string, service = "orders") {
  const api = connectApi(address);
  try {
    const { instances: listed } = await api.registry.listInstances({
      namespace: "default",
      service,
      metadata: new Map(),
    });
    return listed.map(({ instance, state }) => `${instance.id} ${state}`).sort();
  } finally {
    api.close();
  }
}

test("mesh.register keeps an instance registered until the registration is closed", async () => {
  const { address } = await aControlPlaneServer();
  await registerEndpoint(address, "other", 9_999);
  const mesh = await aMesh(address);
  const registration = await mesh.register({ service: "orders", id: "mine", port: 8_080 });
  expect(registration).toMatchObject({ id: "mine", status: "registered" });
  registration.setHealthy(false, "warming up");
  await waitUntil("unhealthy", async () => (await states(address)).includes("mine unhealthy"));
  registration.setHealthy(true);
  await waitUntil("healthy", async () => (await states(address)).includes("mine healthy"));
  expect(await registration.close()).toMatchObject({ outcome: "safe", pending: [] });
  expect(await states(address)).toEqual(["other healthy"]);
});

test("closing a registration waits until another client's request to the instance has finished", async () => {
  const { address } = await aControlPlaneServer();
  let finish = () => undefined as unknown;
  const { port } = await aServer((_, response) => {
    finish = () => response.end("done");
  });
  await registerEndpoint(address, "other", port, {
    defaults: { protocol: "http1", policy: "round_robin" },
  });
  const client = await aMesh(address);
  const server = await aMesh(address);
  const registration = await server.register({ service: "orders", id: "mine", port });
  await waitUntil("both are known", async () => {
    const pick = await client.pick("orders");
    pick.end("success");
    return pick.id === "mine";
  });
  const pick = await (async () => {
    for (;;) {
      const next = await client.pick("orders");
      if (next.id === "mine") return next;
      next.end("success");
    }
  })();
  let isClosed = false;
  const closed = registration.close().then((report) => {
    isClosed = true;
    return report;
  });
  await waitUntil("draining", async () => (await states(address)).includes("mine draining"));
  expect(isClosed).toBe(false);
  finish();
  pick.end("success");
  expect(await closed).toMatchObject({ outcome: "safe" });
});

test("closing the registration of a service's last instance does not wait for the drain deadline", async () => {
  const { address } = await aControlPlaneServer();
  await aMesh(address, { subscribe: ["orders"] });
  const mesh = await aMesh(address);
  const registration = await mesh.register({ service: "orders", port: 8_080 });
  expect(registration.id).toMatch(/:8080$/);
  const report = await registration.close(600_000);
  expect(report?.pending.map(({ reason }) => reason)).toEqual(["last-endpoint"]);
  expect(await states(address).catch(() => [])).toEqual([]);
});

test("registering one id twice in a process fails until the first registration is closed", async () => {
  const { address } = await aControlPlaneServer();
  const mesh = await aMesh(address);
  const first = await mesh.register({ service: "orders", id: "a", port: 8_080 });
  await expect(mesh.register({ service: "orders", id: "a", port: 8_081 })).rejects.toMatchObject({
    code: "ALREADY_REGISTERED",
    message: expect.stringContaining("default/orders/a"),
  });
  await first.close(0);
  expect(await mesh.register({ service: "orders", id: "a", port: 8_081 })).toMatchObject({
    id: "a",
  });
});

test("a registered process is notified when a second process takes over its instance id", async () => {
  const { address } = await aControlPlaneServer();
  const first = await aMesh(address);
  const second = await aMesh(address);
  const registration = await first.register({ service: "orders", id: "a", port: 8_080 });
  const told = once(first, "registration");
  await second.register({ service: "orders", id: "a", port: 8_081 });
  expect((await told)[0]).toMatchObject({ key: "default/orders/a", status: "superseded" });
  expect(registration.status).toBe("superseded");
});

test.each([
  { options: { service: "Orders!", port: 1 }, says: "service" },
  { options: { service: "orders", port: 99_999 }, says: "port" },
  { options: { service: "orders" }, says: "port" },
  { options: { service: "orders", port: 1, metadata: { "bad key!": "x" } }, says: "metadata" },
  { options: { service: "orders", port: 1, wieght: 3 }, says: "did you mean weight?" },
])("mesh.register names the invalid option in its error: $says", async ({ options, says }) => {
  const { address } = await aControlPlaneServer();
  const mesh = await aMesh(address);
  await expect(mesh.register(options)).rejects.toMatchObject({
    code: "INVALID_ARGUMENT",
    message: expect.stringContaining(says),
  });
});

test.each([
  { options: { policy: "fastest" }, says: "policy" },
  { options: { controlPlane: ["nowhere"] }, says: "controlPlane" },
  { options: { timeouts: { connect: 5 } }, says: "timeouts.connect" },
  { options: { servces: [] }, says: "did you mean services?" },
])("Mesh.connect names the invalid option in its error: $says", async ({ options, says }) => {
  await expect(Mesh.connect(options as object)).rejects.toMatchObject({
    code: "INVALID_ARGUMENT",
    message: expect.stringContaining(says),
  });
});

test("without a control plane, Mesh.connect times out and explains how to start one", async () => {
  const controlPlane = [`127.0.0.1:${await freePort()}`];
  const failed = Mesh.connect({ controlPlane, timeoutMs: 300, log: quietLog });
  await expect(failed).rejects.toMatchObject({
    code: "UNREACHABLE",
    message: expect.stringContaining("weir server"),
  });
  const abort = new AbortController();
  const aborted = Mesh.connect({ controlPlane, signal: abort.signal, log: quietLog });
  abort.abort(new Error("enough"));
  await expect(aborted).rejects.toThrow("enough");
});

test("a mesh starts without a control plane from the state that an earlier run saved", async () => {
  const { address, stop } = await aControlPlaneServer();
  const { port } = await aServer((_, response) => response.end("served"));
  await registerEndpoint(address, "a", port);
  const stateDir = scratchFolder();
  const first = await aMesh(address, { stateDir, subscribe: ["orders"] });
  await first.close();
  await stop();
  const second = await aMesh(address, { stateDir, subscribe: ["orders"] });
  expect(second.isConnected).toBe(false);
  expect(await (await second.fetch("http://orders.weir/")).text()).toBe("served");
});

test("a mesh that subscribes to all services knows them when it has connected, and later starts from its saved state [full]", async () => {
  const { address, stop } = await aControlPlaneServer();
  const services = ["orders", "carts"];
  for (const service of services) await registerEndpoint(address, service, 9_999, { service });
  const options = { stateDir: scratchFolder(), subscribe: ["*"] };
  await (await aMesh(address, options)).close();
  await stop();
  const second = await aMesh(address, options);
  for (const service of services) {
    const pick = await second.pick(service, { timeoutMs: 1 });
    pick.end("success");
    expect(pick.id).toBe(service);
  }
});

test("mesh.pick waits for an endpoint and counts the request as in flight until it ends", async () => {
  const { address } = await aControlPlaneServer();
  const mesh = await aMesh(address);
  const waiting = mesh.pick("orders", { timeoutMs: WITHIN_MS });
  await registerEndpoint(address, "a", 8_080);
  const first = await waiting;
  expect(first).toMatchObject({
    id: "a",
    host: "127.0.0.1:8080",
    port: 8_080,
    address: "127.0.0.1",
  });
  expect(first.load.inFlight).toBe(1);
  await registerEndpoint(address, "b", 8_081);
  await waitUntil("b is known", async () => {
    using pick = await mesh.pick("orders", { tried: [first] });
    return pick.id === "b";
  });
  first.end("success");
  first.end("failure");
  expect(first.load.inFlight).toBe(0);
});

test("mesh.pick rejects when no endpoint is available or the call is aborted", async () => {
  const { address } = await aControlPlaneServer();
  await registerEndpoint(address, "a", 8_080);
  const api = connectApi(address);
  onTestFinished(() => api.close());
  const mesh = await aMesh(address);
  await expect(mesh.pick("nobody", { timeoutMs: 50 })).rejects.toMatchObject({
    code: "SERVICE_NOT_FOUND",
    message: expect.stringContaining("default/nobody"),
  });
  const lease = { namespace: "default", service: "orders", instanceId: "a", registrationId: "" };
  (await mesh.pick("orders")).end("success");
  await api.registry.deregister({ lease });
  await waitUntil("nobody is left", () =>
    mesh.pick("orders", { timeoutMs: 1 }).then(
      (pick) => pick.end("cancelled"),
      ({ code }: { code: string }) => code === "NO_ENDPOINT",
    ),
  );
  const abort = new AbortController();
  const waiting = mesh.pick("orders", { timeoutMs: WITHIN_MS, signal: abort.signal });
  abort.abort(new Error("enough"));
  await expect(waiting).rejects.toThrow("enough");
});

test("a mesh that loses its control plane emits disconnected, and keeps routing requests", async () => {
  const { address, stop } = await aControlPlaneServer();
  const { port } = await aServer((_, response) => response.end("served"));
  await registerEndpoint(address, "a", port);
  const mesh = await aMesh(address, { subscribe: ["orders"] });
  const gone = once(mesh, "disconnected");
  await stop();
  expect((await gone)[0]).toMatchObject({ address, problem: expect.stringMatching(/./) });
  expect(mesh.isConnected).toBe(false);
  expect(await (await mesh.fetch("http://orders.weir/")).text()).toBe("served");
});

test("a closed mesh rejects every operation with a clear error, and close is idempotent", async () => {
  const { address } = await aControlPlaneServer();
  const mesh = await aMesh(address);
  await Promise.all([mesh.close(), mesh.close()]);
  const closed = { code: "CLOSED", message: expect.stringContaining("Mesh.connect()") };
  await expect(mesh.fetch("http://orders.weir/")).rejects.toMatchObject(closed);
  await expect(mesh.pick("orders")).rejects.toMatchObject(closed);
  await expect(mesh.register({ service: "orders", port: 1 })).rejects.toMatchObject(closed);
});

/** Sends a request to a server that withholds its response until `finish` is called. */
async function aPendingRequest() {
  const { address } = await aControlPlaneServer();
  const arrived = Promise.withResolvers<() => void>();
  const { port } = await aServer((_, response) => arrived.resolve(() => response.end("done")));
  await registerEndpoint(address, "a", port);
  const mesh = await aMesh(address);
  const answer = mesh.fetch("http://orders.weir/");
  return { mesh, answer, finish: await arrived.promise };
}

test("closing a mesh lets a request in flight complete", async () => {
  const { mesh, answer, finish } = await aPendingRequest();
  const closed = mesh.close();
  finish();
  expect(await (await answer).text()).toBe("done");
  await closed;
});

test("a request that outlasts the close timeout fails with a clear error, and is not retried", async () => {
  const { mesh, answer } = await aPendingRequest();
  const failed = expect(answer).rejects.toMatchObject({
    code: "CLOSED",
    message: expect.stringContaining("orders.weir"),
  });
  await mesh.close(1);
  await failed;
  expect(mesh.inFlight).toBe(0);
});

test("a process exits by itself after it closes its mesh", async () => {
  const { address } = await aControlPlaneServer();
  const program = fileURLToPath(new URL("../../support/mesh/closing-program.ts", import.meta.url));
  const running = new RunningProcess(process.execPath, [program, address], {});
  await running.line(/^closed$/m);
  // Start the timeout only here, because startup time varies. A leaked handle would keep the process alive.
  const patience = setTimeout(() => running.child.kill("SIGKILL"), 8_000);
  expect(await running.exited).toBe(0);
  clearTimeout(patience);
  expect(running.stdout).toBe("served\nclosed\n");
});

test("closeOnSignal deregisters the instance before it closes the program's own server", async () => {
  const { address } = await aControlPlaneServer();
  await registerEndpoint(address, "other", 9_999);
  const library = new URL("../../../src/apps/library/main.ts", import.meta.url).href;
  const script = `
    import { createServer } from "node:http";
    import { Mesh } from "${library}";
    const server = createServer().listen(0, "127.0.0.1", async () => {
      const mesh = await Mesh.connect({ controlPlane: ["${address}"] });
      await mesh.register({ service: "orders", id: "mine", port: server.address().port });
      mesh.closeOnSignal(() => { console.log("listens " + server.listening); server.close(); });
      console.log("up");
    });`;
  const program = new RunningProcess(process.execPath, ["--input-type=module", "-e", script], {});
  await program.line(/^up$/m);
  // Under npm, one Ctrl-C delivers SIGINT twice.
  program.child.kill("SIGINT");
  expect(await program.end("SIGINT")).toBe(0);
  expect(program.stdout).toBe("up\nlistens true\n");
  expect(await states(address)).toEqual(["other healthy"]);
});
