import { writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { freePort } from "../../support/harness/free-port.ts";
import { IS_LINUX } from "../../support/harness/requirements.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { startSecureCluster } from "../../support/identity/secure-cluster.ts";
import { startLoadLoop } from "../../support/load/start-load.ts";
import { aServer } from "../../support/mesh/mesh.ts";
import { WeirProcess } from "../../support/programs/weir-process.ts";
import { sendRequestTo } from "../../support/proxy/http-client.ts";

const at = (port: number) => `127.0.0.1:${port}`;

/** Starts a server that responds with its service and its caller. @returns its entry for `programs` */
async function anEntry(service: string) {
  const { port } = await aServer(({ headers }, response) =>
    response.end(`${service} for ${String(headers["x-weir-caller"]).split("/").at(-1)}`),
  );
  return { service, port, listen: at(await freePort()) };
}

async function call({ listen }: { listen: string }, host: string): Promise<string> {
  const port = Number(listen.split(":")[1]);
  const answer = await sendRequestTo({ port }, { headers: { host } }).catch(() => undefined);
  return answer?.status === 200 ? String(answer.body) : String(answer?.status ?? "refused");
}

/** Starts a strict cluster, and a machine agent that has joined it for `web` and `orders`. */
async function aMachine(programs: object[], common = {}) {
  const cluster = await startSecureCluster();
  const [cwd, admin] = [scratchFolder(), at(await freePort())];
  const token = await cluster.token("service", ["default/web", "default/orders"]);
  const settings = { controlPlane: cluster.address, admin, join: token, drainDeadline: "1s" };
  const write = (more: object) =>
    writeFileSync(join(cwd, "agent.yaml"), JSON.stringify({ ...settings, ...common, ...more }));
  let weir: WeirProcess;
  const start = async () => {
    const own = new WeirProcess(["agent", "--config", "agent.yaml"], { cwd });
    weir = own;
    await waitUntil(() => expect(own.stdout).toContain("readiness"));
  };
  write({ programs });
  await start();
  return {
    cluster,
    start,
    stop: () => weir.end(),
    output: () => weir.stdout + weir.stderr,
    async page(path: string) {
      const response = await fetch(`http://${admin}${path}`);
      return `${response.status} ${await response.text()}`;
    },
    async reload(more: object) {
      write(more);
      weir.stderr = "";
      weir.child.kill("SIGHUP");
      await weir.line(/SIGHUP: .*\n/);
      return () => weir.stderr;
    },
    async check() {
      const access = ["--server", cluster.address, "--identity", cluster.operatorFolder];
      const check = new WeirProcess(["check", "--agent", admin, ...access], { cwd });
      await waitUntil(() => expect(check.child.exitCode).not.toBeNull());
      return check.stdout;
    },
    async apply(...documents: object[]) {
      writeFileSync(join(cwd, "resources.json"), JSON.stringify(documents));
      const access = ["--server", cluster.address, "--identity", cluster.operatorFolder];
      const apply = new WeirProcess(["apply", "-f", "resources.json", ...access], { cwd });
      await waitUntil(() => expect(apply.child.exitCode).toBe(0));
    },
  };
}

test("each program on a machine agent has its own identity, access rules and metrics, even after a restart without a control plane", async () => {
  const [web, orders] = [await anEntry("web"), await anEntry("orders")];
  const local = { listen: at(await freePort()) };
  const machine = await aMachine([web, { ...orders, upstream: [`web=${local.listen}`] }]);
  await waitUntil(async () => expect(await call(web, "orders.weir")).toBe("orders for web"));
  await waitUntil(async () => expect(await call(orders, "orders.weir")).toBe("orders for orders"));
  await waitUntil(async () => expect(await call(local, "localhost")).toBe("web for orders"));
  await machine.apply({ kind: "Access", name: "orders", spec: { allow: [{ callers: ["web"] }] } });
  await waitUntil(async () => expect(await call(orders, "orders.weir")).toBe("403"));
  expect(await call(web, "orders.weir")).toBe("orders for web");

  const metrics = await machine.page("/metrics");
  const refused = (program: string) =>
    `weir_agent_outcomes_total{program="default/${program}",service="default/orders",direction="outbound",outcome="refused"} `;
  expect(metrics).toContain(`${refused("web")}0\n`);
  expect(metrics).toContain(`${refused("orders")}1\n`);
  expect(metrics.match(/^process_resident_memory_bytes /gm)).toHaveLength(1);
  expect(await machine.page("/serving")).toBe("200 serving\n");
  expect(await machine.page("/explain")).toMatch(/^400 ask the admin .*:\d+ for default\/web, /);
  expect(await machine.check()).toMatch(/^agent +127\.0\.0\.1:\d+: .*, ready$/m);

  await machine.cluster.stop();
  expect(await machine.stop()).toBe(0);
  await machine.start();
  expect(await call(web, "orders.weir")).toBe("orders for web");
  expect(await call(orders, "orders.weir")).toBe("403");
});

test.runIf(IS_LINUX)(
  "reloads add, change and remove programs without failing requests of other programs",
  async () => {
    const [web, orders, cart] = [
      await anEntry("web"),
      await anEntry("orders"),
      await anEntry("cart"),
    ];
    const machine = await aMachine([web, orders]);
    await waitUntil(async () => expect(await call(web, "orders.weir")).toBe("orders for web"));
    const port = Number(web.listen.split(":")[1]);
    const ask = () => sendRequestTo({ port }, { headers: { host: "orders.weir" } });
    const load = startLoadLoop({ pauseMs: 0 }, async () => `${(await ask()).body}`);

    let said = await machine.reload({ programs: [web, orders, cart] });
    expect(said()).toMatch(/not reloaded.*default\/cart: there is no certificate for/);
    expect(await machine.page("/ready")).toBe("200 ready\n");
    expect(await machine.page("/programs")).not.toContain("cart");

    const joined = { ...cart, join: await machine.cluster.token("service", ["default/cart"]) };
    said = await machine.reload({ programs: [web, orders, joined] });
    expect(said()).toContain("SIGHUP: reloaded; applied: default/cart\n");
    await waitUntil(async () => expect(await call(cart, "web.weir")).toBe("web for cart"));
    await waitUntil(async () => expect(await call(web, "cart.weir")).toBe("cart for web"));

    const local = { listen: at(await freePort()) };
    const changed = [
      { ...web, upstream: [`cart=${local.listen}`] },
      { ...orders, port: (await anEntry("orders")).port },
    ];
    await machine.reload({ programs: [...changed, joined] });
    expect(await call(local, "localhost")).toBe("cart for web");
    expect(machine.output()).not.toContain("another process registered");

    const taken = at((await aServer(() => undefined)).port);
    said = await machine.reload({ programs: [...changed, { ...joined, listen: taken }] });
    await waitUntil(() => expect(said()).toMatch(/not reloaded.*default\/cart: .* is in use/));
    expect(await call(cart, "web.weir")).toBe("web for cart");
    expect(await machine.page("/programs")).toMatch(/"notApplied": ?"cannot listen on/);

    expect((await machine.reload({}))()).toContain("needs a restart");
    said = await machine.reload({ programs: changed, stateDir: "elsewhere" });
    expect(said()).toContain("not applied until a restart: stateDir, programs");
    await machine.reload({ programs: changed });
    expect(await call(cart, "web.weir")).toBe("refused");
    await waitUntil(async () => expect(await call(web, "cart.weir")).toBe("503"));
    expect([...new Set(await load.finish())]).toEqual(["orders for web"]);
  },
);

test("a program whose port is in use does not keep a machine's other programs from starting", async () => {
  const holder = await aServer(() => undefined);
  const [web, orders] = [await anEntry("web"), { service: "orders", listen: at(holder.port) }];
  const machine = await aMachine([orders, web]);
  await waitUntil(async () => expect(await call(web, "web.weir")).toBe("web for web"));
  expect(await machine.page("/programs")).toMatch(
    /"problem": ?"cannot listen on .* its entry of programs/,
  );
  expect(await machine.page("/ready")).toMatch(/^503 default\/orders: cannot listen/);
  expect(await machine.page("/ready?program=default/web")).toBe("200 ready\n");
  expect(await machine.page("/metrics")).toContain('program_up{program="default/orders"} 0');
  const said = await machine.reload({
    programs: [orders, { ...web, metadata: { version: "v2" } }],
  });
  expect(said()).toContain("SIGHUP: reloaded; applied: default/web\n");
  await waitUntil(() => expect(said()).toContain("not applied: default/orders: cannot listen"));
  holder.server.close();
  await waitUntil(async () => expect(await machine.page("/ready")).toBe("200 ready\n"));
  expect(await call(orders, "web.weir")).toBe("web for orders");
});

test("a port that a reload moves to another program uses that program's identity", async () => {
  const [web, orders] = [await anEntry("web"), await anEntry("orders")];
  const [first, second, third] = [web.listen, orders.listen, at(await freePort())];
  const machine = await aMachine([web, orders], { insecure: true });
  const move = (ofWeb: string, ofOrders: string) =>
    machine.reload({
      programs: [
        { ...web, listen: ofWeb },
        { ...orders, listen: ofOrders },
      ],
    });
  const answers = (listen: string, text: string) =>
    waitUntil(async () => expect(await call({ listen }, "web.weir")).toBe(text));

  expect((await move(second, first))()).toContain("SIGHUP: reloaded; applied: ");
  await answers(first, "web for orders");
  await answers(second, "web for web");

  expect((await move(third, second))()).toContain("SIGHUP: reloaded; applied: ");
  await answers(second, "web for orders");
  await answers(third, "web for web");

  const said = await move(at((await aServer(() => undefined)).port), third);
  await waitUntil(() => expect(said()).toMatch(/not reloaded.*default\/web: .* is in use/));
  await answers(third, "web for web");
  await answers(second, "web for orders");
  expect(await machine.page("/metrics")).toContain("programs_reload_applied 0\n");

  for (const ofWeb of [third.replace("127.0.0.1", "0.0.0.0"), third]) {
    expect((await move(ofWeb, second))()).toContain("SIGHUP: reloaded; applied: ");
    expect(await machine.page("/programs")).toContain(`"${ofWeb}"`);
    await answers(third, "web for web");
  }
  expect(await machine.page("/metrics")).toContain("programs_reload_applied 1\n");
  const clash = await move(second.replace("127.0.0.1", "0.0.0.0"), second);
  await waitUntil(() => expect(clash()).toContain("is also a port of default/web"));
  expect(await machine.page("/metrics")).toContain("programs_reload_applied 0\n");
});

test("an open TCP connection of a removed program does not delay later reloads", async () => {
  const [web, orders] = [await anEntry("web"), await anEntry("orders")];
  const [port, localPort] = [await freePort(), await freePort()];
  const echo = createServer((socket) => socket.on("error", () => undefined).pipe(socket));
  onTestFinished(() => void echo.close());
  echo.listen(port, "127.0.0.1");
  const db = { ...orders, port, protocol: "tcp" };
  const caller = { ...web, upstream: [`orders=${at(localPort)}`] };
  const machine = await aMachine([caller, db], { closeTimeout: "8s" });
  await waitUntil(async () => expect(await machine.page("/serving")).toBe("200 serving\n"));
  await waitUntil(async () => expect(await machine.page("/ready")).toMatch(/^200/));
  let heard = "";
  const socket = connect(localPort, "127.0.0.1").on("error", () => undefined);
  socket.on("data", (bytes) => (heard += bytes)).write("a");
  await waitUntil(() => expect(heard).toBe("a"));

  const said = await machine.reload({ programs: [db] });
  expect(said()).toContain("applied: the removal of default/web");
  await waitUntil(() => expect(said()).toContain("for at most 8s (--close-timeout)"));
  await machine.reload({ programs: [web, db] });
  await waitUntil(async () => expect(await call(web, "web.weir")).toBe("web for web"));
  socket.write("b");
  await waitUntil(() => expect(heard).toBe("ab"));
  // Wait less than the default closeTimeout of 20 s, to prove that the configured 8 s applies.
  await waitUntil(() => expect(socket.destroyed).toBe(true), { timeoutMs: 15_000 });
  expect(await call(web, "web.weir")).toBe("web for web");
});

test("a new join token gives a running program new certificates without re-registering it", async () => {
  const [web, { listen: _, ...orders }] = [await anEntry("web"), await anEntry("orders")];
  const machine = await aMachine([web, orders]);
  await waitUntil(async () => expect(await call(web, "orders.weir")).toBe("orders for web"));
  const expiry = async () =>
    /expiry_timestamp_seconds\{program="default\/orders".*/.exec(
      await machine.page("/metrics"),
    )?.[0];
  const before = await expiry();
  // Certificates that are issued within the same second have the same expiry.
  const issuedAt = Date.now();
  await waitUntil(() => expect(Date.now() - issuedAt).toBeGreaterThan(1_000));
  const join = await machine.cluster.token("service", ["default/orders"]);
  expect((await machine.reload({ programs: [web, { ...orders, join }] }))()).toContain(
    "applied: default/orders\n",
  );
  expect(await expiry()).not.toBe(before);
  expect(await call(web, "orders.weir")).toBe("orders for web");
  expect((await machine.reload({ programs: [web, orders] }))()).toContain("SIGHUP: reloaded\n");
});
