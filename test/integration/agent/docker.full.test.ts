import { once } from "node:events";
import type { ServerResponse } from "node:http";
import { connect, createServer } from "node:net";
import { text } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";
import { decode, encode } from "dns-packet";
import { describe, expect, onTestFinished, test } from "vitest";
import type { MeshEvent } from "../../../src/api/mesh-event.ts";
import { forwardDnsQuery } from "../../../src/apps/agent/docker/io/forward-dns.ts";
import { openRegistrationFile } from "../../../src/apps/agent/docker/io/state-files.ts";
import { runStopGuard } from "../../../src/apps/agent/docker/stop-guard/run-stop-guard.ts";
import { choosePort } from "../../../src/routing/core/port-choice.ts";
import { splitHostPort } from "../../../src/shared/core/host-port.ts";
import { postFrom, resolveFrom } from "../../support/docker/container-calls.ts";
import { aDockerHost, inProject } from "../../support/docker/docker-host.ts";
import { type FakeContainer, RECORDING_TEXT } from "../../support/docker/fake-engine.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { IS_LINUX } from "../../support/harness/requirements.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { connectTestApi, SILENT_LOG } from "../../support/identity/secure-cluster.ts";
import { anAgent } from "../../support/mesh/agent.ts";
import { aControlPlaneServer, registerEndpoint } from "../../support/mesh/mesh.ts";
import { runWeirCheck } from "../../support/programs/weir-check.ts";
import { anInstance } from "../../support/registry/builders.ts";

const AS_WEB = "spiffe://weir/ns/default/svc/web";
const SIGTERM = 15;

const answers = (call: () => Promise<string>, expected: string): Promise<void> =>
  waitUntil(async () => expect(await call()).toBe(expected));

describe.skipIf(!IS_LINUX)("an agent with --docker", () => {
  test("resolves names in the caller's namespace, and identifies the caller by its current address", async () => {
    const { engine, web, run, call, redirected } = await aDockerHost();
    await run("live", 3);
    await run("staged", 4, { labels: { service: "staging/orders" } });
    await answers(() => call(web), `200 live ${AS_WEB}`);
    await answers(() => call(web, "Orders.staging.weir"), `200 staged ${AS_WEB}`);
    await expect(resolveFrom(web, "redis.weir")).rejects.toThrow("ENOTFOUND");

    const unlabelled = engine.container("unlabelled", 5, {});
    unlabelled.play("create", "start");
    await expect(
      postFrom(unlabelled, redirected(await resolveFrom(web, "orders.weir"))),
    ).rejects.toThrow(/ECONNRESET|EPIPE/);

    web.play("exit");
    const successor = engine.container("successor", 2, { service: "staging/web" });
    successor.play("create", "start");
    await answers(() => call(successor), "200 staged spiffe://weir/ns/staging/svc/web");
  });

  test("selects a port by its number, and serves a call that precedes the caller's start event", async () => {
    const { engine, run, serve, call, lists, port } = await aDockerHost();
    const second = await freePort();
    await serve(
      await run("a", 3, { labels: { port: `${port},${second}` } }),
      second,
      (_, response) => response.end("second"),
    );
    await lists("a healthy");
    const early = engine.container("early", 4, { service: "web" });
    const first = call(early, "orders.weir", second);
    early.play("create", "start");
    expect([await first, await call(early)]).toEqual(["200 second", `200 a ${AS_WEB}`]);
  });

  test("reaches each port at whichever address it listens on, while a listed port is closed", async () => {
    const { engine, web, serve, call, lists, port } = await aDockerHost();
    const [closed, onMesh] = [await freePort(), await freePort()];
    const labels = { service: "orders", port: `${closed},${port},${onMesh}` };
    for (const [name, host] of [
      ["a", 3],
      ["b", 4],
    ] as const) {
      const container = engine.container(name, host, { ...labels, ...inProject("shop", "orders") });
      const own = `${engine.prefix}.255.${host}`;
      const Networks = {
        "weir-mesh": { IPAddress: container.address },
        shop_default: { IPAddress: own, NetworkID: "shop" },
      };
      container.changes = { NetworkSettings: { Networks } };
      container.play("create", "start", "healthy");
      // Published ports lead to the project's network, so a server that listens on its own name must get that address.
      expect(await resolveFrom(container, "orders.weir")).toBe(own);
      await serve({ ...container, address: own }, port, (_, response) => response.end("own"));
      await serve(container, onMesh, (_, response) => response.end("mesh"));
      await lists(...["a healthy", "b healthy"].slice(0, name === "a" ? 1 : 2));
      // The closed port may still open.
      expect(await resolveFrom(container, "orders.weir")).toBe(own);
    }
    await answers(() => call(web), "200 own");
    for (let i = 0; i < 30; i++) {
      expect(await call(web, "orders.weir", closed)).toMatch(/^502 .*cannot connect/);
      expect([await call(web), await call(web, "orders.weir", onMesh)]).toEqual([
        "200 own",
        "200 mesh",
      ]);
    }
    for (let i = 0; i < 30; i++) await call(web, "orders.weir", closed);
    expect(await call(web)).toBe("200 own");
  });

  test("refuses a call to a port that the label omits, instead of delivering it to the listed port", async () => {
    const { engine, web, serve, call, lists, port, showProcess } = await aDockerHost();
    const admin = await freePort();
    const container = engine.container("a", 3, { service: "orders", port: String(port) });
    showProcess(container)([port, admin]);
    for (const at of [port, admin])
      await serve(container, at, (_, response) => response.end(`${at}`));
    container.play("create", "start", "healthy");
    await lists("a healthy");
    await answers(() => call(web), `200 ${port}`);
    await expect(call(web, "orders.weir", admin)).rejects.toThrow("ECONNREFUSED");
  });

  test.each(["a closed port", "no port"])(
    "reaches each open port of a container that lists %s, but not its loopback port",
    async (listed) => {
      const { engine, web, serve, call, port, showProcess } = await aDockerHost();
      const [first, second, local] = [await freePort(), await freePort(), await freePort()];
      const container = engine.container("a", 3, {
        service: "orders",
        port: listed === "no port" ? "auto" : `${port},auto`,
      });
      showProcess(container)([first, second], local);
      for (const at of [first, second, local])
        await serve(container, at, (_, response) => response.end(`${at}`));
      container.play("create", "start", "healthy");
      for (const at of [first, second])
        await answers(() => call(web, "orders.weir", at), `200 ${at}`);
      await expect(call(web, "orders.weir", local)).rejects.toThrow("ECONNREFUSED");
    },
  );

  test("keeps a found port from callers that name no port, and carries any protocol to it", async () => {
    const { engine, web, serve, call, lists, port, showProcess, redirected, registered } =
      await aDockerHost();
    const debug = await freePort();
    const container = engine.container("a", 3, { service: "orders", port: `${port},auto` });
    showProcess(container)([port, debug]);
    await serve(container, port, (_, response) => response.end("listed"));
    const greeter = createServer((socket) => socket.on("error", () => undefined).end("hello"));
    await once(greeter.listen(debug, container.address), "listening");
    onTestFinished(() => void greeter.close());
    container.play("create", "start", "healthy");
    await lists("a healthy");
    await answers(() => call(web), "200 listed");
    await answers(async () => {
      const target = splitHostPort(redirected(await resolveFrom(web, "orders.weir"), debug));
      return text(connect({ ...target, localAddress: web.address }));
    }, "hello");
    // Callers of every release choose by the registered protocols and their order.
    const ports = (await registered())[0]?.ports ?? [];
    expect(ports.map(({ protocol }) => protocol)).toEqual(["http1", "http1"]);
    for (const traffic of ["http", "grpc", "tcp"] as const)
      expect(choosePort(ports, traffic, undefined)?.name).toBe("main");
  });

  /** Adds a caller that names no port, and containers that list the closed `port`, or no port. */
  async function aHostWithUnlistedPorts(isListing = true) {
    const host = await aDockerHost();
    const { cluster, engine, web, serve, port, showProcess } = host;
    const listen = `127.0.0.1:${await freePort()}`;
    await anAgent(cluster.address, "", {
      listen,
      join: await cluster.token("service", ["default/web"]),
    });
    const visit = (): Promise<string> =>
      postFrom({ ...web, address: "127.0.0.1" }, listen, { host: "orders.weir" });
    let lastHost = 2;
    const start = async (name: string, first: number[], State: object = { Health: null }) => {
      const labels = { service: "orders", port: isListing ? `${port},auto` : "auto" };
      const container = engine.container(name, ++lastHost, labels);
      container.changes = { State };
      const [setOpenPorts, opened] = [showProcess(container), [] as number[]];
      const open = async (...ports: number[]): Promise<void> => {
        for (const at of ports)
          await serve(container, at, (_, answer) => answer.end(`${name} ${at}`));
        opened.push(...ports);
        setOpenPorts(opened);
      };
      await open(...first);
      container.play("create", "start", "healthy");
      return { open, remove: () => container.play("exit", "remove") };
    };
    return { ...host, visit, start, actual: await freePort(), other: await freePort() };
  }

  const overdue = () => ({ Health: null, StartedAt: new Date(Date.now() - 60_000).toISOString() });
  const NAMES_THE_FIX = /^503 .*write the right one first in its label weir.mesh\/port/;

  test("gives callers that name no port the only found port, until a listed port opens", async () => {
    const { agent, startAgent, start, visit, lists, registered, port, actual, other } =
      await aHostWithUnlistedPorts();
    // The listed port of a young process may still open.
    const young = await start("young", [actual]);
    await waitUntil(async () => expect(await visit()).toMatch(NAMES_THE_FIX));
    young.remove();

    const old = await start("old", [actual], overdue());
    await answers(visit, `200 old ${actual}`);
    old.remove();
    await agent.stop();
    await startAgent();

    const next = await start("next", [other, actual]);
    await lists("next healthy");
    const [before] = await registered();
    expect(before?.ports[0]?.name).toBe(`auto-tcp-${actual}`);
    await answers(visit, `200 next ${actual}`);
    await next.open(port);
    await answers(visit, `200 next ${port}`);
    expect((await registered())[0]?.registrationId).toBe(before?.registrationId);
  });

  test("does not wait for a listed port after Docker's health check, and never takes a former side port", async () => {
    const { start, visit, lists, registered, port, actual, other } = await aHostWithUnlistedPorts();
    const first = await start("first", [port, other], {});
    await answers(visit, `200 first ${port}`);
    first.remove();

    await start("moved", [other, actual], {});
    await lists("moved healthy");
    expect((await registered())[0]?.ports[0]?.name).toBe(`auto-tcp-${actual}`);
    await answers(visit, `200 moved ${actual}`);
  });

  test.each([true, false])(
    "reaches each of several found ports through a deploy, and guesses none (with a listed port: %s)",
    async (isListing) => {
      const { web, call, start, visit, registered, actual, other } =
        await aHostWithUnlistedPorts(isListing);
      const old = await start("old", [actual, other], overdue());
      for (const at of [actual, other])
        await answers(() => call(web, "orders.weir", at), `200 old ${at}`);
      await waitUntil(async () => expect(await visit()).toMatch(NAMES_THE_FIX));
      old.remove();

      const next = await start("next", [other]);
      // The container has registered by then, unless the agent waits for the second port.
      await delay(1_500);
      expect((await registered()).filter(({ id }) => id.startsWith("next"))).toEqual([]);
      await next.open(actual);
      for (const at of [actual, other])
        await answers(() => call(web, "orders.weir", at), `200 next ${at}`);
    },
  );

  test("adds a port that one replica opens later, and keeps its registration and its requests", async () => {
    const { cluster, engine, web, run, serve, call, lists, port, showProcess } =
      await aDockerHost();
    const later = await freePort();
    const arrived = Promise.withResolvers<ServerResponse>();
    const container = engine.container("a", 3, { service: "orders", port: `${port},auto` });
    const setOpenPorts = showProcess(container);
    setOpenPorts([port]);
    await serve(container, port, ({ method }, response) =>
      method === "POST" ? arrived.resolve(response) : response.end(),
    );
    container.play("create", "start", "healthy");
    await lists("a healthy");
    const inFlight = call(web);
    const response = await arrived.promise;
    await run("b", 4);
    await lists("a healthy", "b healthy");
    const query = { namespace: "default", service: "orders", metadata: new Map() };
    const registrations = async (): Promise<string[]> =>
      (await cluster.api().registry.listInstances(query)).instances
        .map(({ instance }) => instance.registrationId)
        .sort();
    const before = await registrations();

    await serve(container, later, (_, answer) => answer.end("later"));
    setOpenPorts([port, later]);
    await answers(() => call(web, "orders.weir", later), "200 later");
    for (let i = 0; i < 10; i++) expect(await call(web, "orders.weir", later)).toBe("200 later");
    expect(await registrations()).toEqual(before);
    response.end("done");
    expect(await inFlight).toBe("200 done");
  });

  test("fails a call to a port that a deploy has removed, and reaches other instances at any number", async () => {
    const { cluster, engine, web, run, serve, call, lists, port } = await aDockerHost(
      undefined,
      {},
      { mode: "permissive" },
    );
    const old = await run("old", 3);
    await answers(() => call(web), `200 old ${AS_WEB}`);
    const moved = await freePort();
    const container = engine.container("new", 4, { service: "orders", port: String(moved) });
    await serve(container, moved, (_, response) => response.end("new"));
    container.play("create", "start", "healthy");
    old.play("exit", "remove");
    await lists("new healthy");
    await answers(() => call(web, "orders.weir", moved), "200 new");
    expect(await call(web)).toMatch(/^503 .*has not registered the called port/);

    const machine = engine.container("machine", 9, {});
    await serve(machine, port, (_, response) => response.end("machine"));
    await cluster.api().registry.register({
      instance: anInstance({
        id: "machine",
        service: "orders",
        address: { kind: "ip", value: machine.address },
        ports: [{ name: "main", port, protocol: "http1" }],
        leaseMs: 300_000,
      }),
      defaults: undefined,
      leaseToken: new Uint8Array(),
    });
    await answers(() => call(web, "orders.weir", 80), "200 machine");
    for (let i = 0; i < 10; i++) expect(await call(web, "orders.weir", 80)).toBe("200 machine");
  });

  test.each([
    { protocol: "tcp", remote: {}, reached: ["200 here"] },
    { protocol: "tcp", remote: { "weir-docker-host": "0123456789ab" }, reached: ["200 here"] },
    {
      protocol: "tcp",
      remote: { "weir-docker-host": "shared" },
      reached: ["200 here", "200 there"],
    },
    {
      protocol: "http1",
      remote: { "weir-docker-host": "0123456789ab" },
      reached: ["200 here", "200 there"],
    },
  ] as const)(
    "a project's $protocol calls reach $reached if its namesake on another host has the labels $remote",
    async ({ protocol, remote, reached }) => {
      const { cluster, engine, web, run, serve, call, lists, port } = await aDockerHost(
        undefined,
        {},
        { mode: "permissive" },
      );
      const there = engine.container("there", 9, {});
      await serve(there, port, (_, response) => response.end("there"));
      await cluster.api().registry.register({
        instance: anInstance({
          id: "there",
          service: "orders",
          address: { kind: "ip", value: there.address },
          ports: [{ name: "main", port, protocol }],
          metadata: new Map<string, string>(Object.entries({ "weir-project": "app", ...remote })),
          leaseMs: 300_000,
        }),
        defaults: undefined,
        leaseToken: new Uint8Array(),
      });
      const here = await run("here", 3, {
        labels: { protocol, ...inProject("app", "orders") },
        listener: (_, response) => response.end("here"),
      });
      const caller = engine.container("caller", 4, { service: "web", ...inProject("app", "web") });
      caller.play("create", "start");
      await lists("here healthy", "there healthy");
      const reaches = (from: FakeContainer, expected: readonly string[]): Promise<void> =>
        waitUntil(async () => {
          const seen = new Set<string>();
          for (let i = 0; i < 20; i++) seen.add(await call(from, "orders.default.weir"));
          expect([...seen].sort()).toEqual(expected);
        });
      await reaches(web, ["200 here", "200 there"]);
      await reaches(caller, reached);
      if (reached.length > 1) return;
      here.play("exit", "remove");
      await lists("there healthy");
      await answers(() => call(web), "200 there");
      await expect(call(caller, "orders.default.weir")).rejects.toThrow(/ECONNRE|EPIPE|hang up/);
    },
  );

  test("has a guard that leaves a stop to it, and sends the signal when the agent is down", async () => {
    const { agent, engine, web, run, call, lists } = await aDockerHost();
    const stopGuard = runStopGuard({
      engineSocket: engine.socketPath,
      gateway: `${engine.prefix}.0.1`,
      log: SILENT_LOG,
    });
    onTestFinished(stopGuard);
    const arrived = Promise.withResolvers<ServerResponse>();
    const drained = await run("drained", 3, {
      listener: ({ method }, response) =>
        method === "POST" ? arrived.resolve(response) : response.end(),
    });
    await lists("drained healthy");
    const inFlight = call(web);
    const response = await arrived.promise;
    drained.play("announceStop");
    const orphan = await run("orphan", 4, { graceSeconds: 3_600 });
    await lists("drained draining", "orphan healthy");
    expect(drained.signals).toEqual([]);
    response.end("done");
    expect(await inFlight).toBe("200 done");
    await waitUntil(() => expect(drained.signals).toEqual([SIGTERM]));
    drained.play("exit");

    await agent.stop();
    orphan.play("announceStop");
    await waitUntil(() =>
      expect([drained.signals, orphan.signals]).toEqual([[SIGTERM], [SIGTERM]]),
    );
    for (const one of [orphan, web]) one.play("exit");
  });

  test("does not give a waiting call the identity of the next container at its address", async () => {
    const { engine, web, run, call, redirected } = await aDockerHost();
    await run("a", 3);
    await answers(() => call(web), `200 a ${AS_WEB}`);
    const successor = engine.container("successor", 4, { service: "web" });
    const target = splitHostPort(redirected(await resolveFrom(web, "orders.weir")));
    const former = connect({ ...target, localAddress: successor.address });
    former.write("POST / HTTP/1.1\r\nHost: orders\r\nConnection: close\r\n\r\n");
    const outcome = once(former, "data").then(String, String);
    // The listener accepts in order, so the former container's call is waiting after this call.
    await call(web);
    const acceptedByMs = Date.now();
    await waitUntil("the clock has advanced", () => Date.now() > acceptedByMs);
    successor.play("create", "start");
    expect(await outcome).toContain("ECONNRESET");
    expect(await call(successor)).toBe(`200 a ${AS_WEB}`);
  });

  test("gives a container of compose run an identity, but no requests", async () => {
    const { engine, port, serve, run, call, lists } = await aDockerHost();
    const task = engine.container("task", 4, {});
    task.changes = {
      Config: {
        Labels: {
          "weir.mesh/service": "orders",
          "weir.mesh/port": String(port),
          "com.docker.compose.oneoff": "True",
        },
      },
    };
    await serve(task, port, (_, response) => response.end());
    task.play("create", "start", "healthy");
    await run("a", 3);
    await answers(() => call(task), "200 a spiffe://weir/ns/default/svc/orders");
    await lists("a healthy");
  });

  test("warns about NET_RAW in a container that shares a member's network namespace", async () => {
    const { cluster, engine, web } = await aDockerHost();
    const sidecar = engine.container("sidecar", 3, {});
    sidecar.changes = {
      HostConfig: { NetworkMode: `container:${web.id}`, CapDrop: [] },
      NetworkSettings: { Networks: {} },
    };
    sidecar.play("create", "start");
    await waitUntil(async () => {
      const check = await runWeirCheck(
        "--server",
        cluster.address,
        "--identity",
        cluster.operatorFolder,
      );
      expect(check.of("container-misconfigured")).toMatch(/container sidecar .*NET_RAW/);
    });
  });

  test("gives out a service address only after its rule is installed", async () => {
    const { web, run, lists, networkTool, rules } = await aDockerHost();
    await run("a", 3);
    await lists("a healthy");
    networkTool.mockRejectedValueOnce(new Error("nft has failed"));
    const address = await waitUntil("the name resolves", () =>
      resolveFrom(web, "orders.weir").catch(() => undefined),
    );
    expect(rules()).toContain(address);
  });

  test("restores its rules and rereads the DNS servers while Docker hangs", async () => {
    const outside = await aControlPlaneServer({ dns: `127.0.0.1:${await freePort()}` });
    await registerEndpoint(outside.address, "a", 8080);
    let servers: string[] = [];
    const { engine, web, networkTool, rules } = await aDockerHost(() => servers);
    await expect(resolveFrom(web, "orders.service.consul")).rejects.toThrow("ESERVFAIL");
    servers = [outside.compatListeners.dns ?? ""];
    engine.faults.set("weir-mesh", "hang");
    await networkTool("nft", ["delete"]);
    // The limit ends before the request to Docker times out.
    await waitUntil(() => expect(rules()).toContain("dnat"), { timeoutMs: 25_000 });
    expect(await resolveFrom(web, "orders.service.consul")).toBe("127.0.0.1");
  });

  test("keeps a container in the mesh across a restart after a rebuild has deleted its image", async () => {
    const { agent, engine, startAgent, web, run, call, lists } = await aDockerHost();
    await run("a", 3);
    await lists("a healthy");
    await agent.stop();
    engine.faults.set(JSON.parse(RECORDING_TEXT).summary.ImageID, 404);
    await startAgent();
    await answers(() => call(web), `200 a ${AS_WEB}`);
  });

  test("follows Docker's health, and refuses connections to a TCP service that is down", async () => {
    const { web, run, call, lists, redirected } = await aDockerHost();
    const container = await run("a", 3, { labels: { protocol: "tcp" } });
    await lists("a healthy");
    for (const step of ["unhealthy", "pause"] as const) {
      container.play(step);
      await lists("a unhealthy");
      await waitUntil(() => expect(call(web)).rejects.toThrow("ECONNREFUSED"));
      await waitUntil(() =>
        expect(postFrom(web, redirected(container.address))).rejects.toThrow("ECONNREFUSED"),
      );
      container.play("healthy");
      await answers(() => call(web), "200 a undefined");
    }
  });

  test("serves a container that was not healthy when the agent first saw it", async () => {
    const { engine, port, serve, lists } = await aDockerHost();
    const container = engine.container("a", 3, { service: "orders", port: String(port) });
    await serve(container, port, (_, response) => response.end());
    container.play("create", "start", "unhealthy");
    await lists("a unhealthy");
    container.play("healthy");
    await lists("a healthy");
  });

  test("ends the registrations that a crashed agent has left behind", async () => {
    const { agent, cluster, config, startAgent, run, lists } = await aDockerHost();
    const file = () =>
      openRegistrationFile({ path: config().stateDir, mayWrite: () => true }, SILENT_LOG);
    const container = await run("a", 3);
    const saved = await waitUntil("the registration is saved", () => file().saved[0]);
    await agent.stop();
    container.play("exit", "remove");
    const instance = anInstance({ id: saved.instanceId, service: "orders", leaseMs: 300_000 });
    const member = await cluster.identityIn(`${config().stateDir}/identity`);
    await connectTestApi(cluster.address, { member }).registry.register({
      instance,
      defaults: undefined,
      leaseToken: new Uint8Array(),
    });
    await file().save([{ ...saved, registrationId: instance.registrationId }]);
    await lists("a healthy");
    await startAgent();
    await lists();
  });

  test("reports a crash with its exit code or lack of memory, but not a stop", async () => {
    const { cluster, engine, run, lists } = await aDockerHost();
    const [stopped, failed, starved] = [
      await run("stopped", 3),
      await run("failed", 4),
      await run("starved", 5),
    ];
    await lists("failed healthy", "starved healthy", "stopped healthy");
    // The step's other events take the address away, which Docker does before it reports the exit.
    engine.lostActions = ["kill", "stop", "die"];
    stopped.emit("kill", { signal: "18" });
    for (const one of [stopped, failed, starved]) one.play("exit");
    stopped.emit("die", { exitCode: "137" });
    starved.emit("oom");
    starved.emit("die", { exitCode: "137" });
    starved.play("remove");
    await lists();
    failed.emit("die", { exitCode: "3" });
    failed.play("start", "healthy");
    await lists("failed healthy");
    const token = await cluster.token("reader", ["events"], { bearer: true });
    const headers = { authorization: `Bearer ${token}` };
    await waitUntil(async () => {
      const page = await fetch(`http://${cluster.server().adminAddress}/events`, { headers });
      const ends = ((await page.json()) as MeshEvent[])
        .filter(({ kind }) => kind === "crashed" || kind === "deregistered")
        .map(({ instance, kind, reason }) => [instance.split("@")[0], kind, reason]);
      expect(ends.sort()).toEqual([
        ["failed", "crashed", "the application exited with code 3"],
        ["starved", "crashed", "the application ran out of memory and exited with code 137"],
        ["stopped", "deregistered", ""],
      ]);
    });
  });

  test("drains containers independently, and holds requests until a replacement serves", async () => {
    const { web, run, call, lists } = await aDockerHost();
    const arrived = Promise.withResolvers<ServerResponse>();
    const slow = await run("slow", 3, {
      listener: ({ method }, response) =>
        method === "POST" ? arrived.resolve(response) : response.end(),
    });
    await lists("slow healthy");
    const inFlight = call(web);
    const response = await arrived.promise;
    slow.play("announceStop");
    const [quick, last] = [await run("quick", 4), await run("last", 5)];
    await lists("last healthy", "quick healthy", "slow draining");
    quick.play("announceStop");
    await waitUntil(() => expect(quick.signals).toEqual([SIGTERM]));
    expect(slow.signals).toEqual([]);
    response.end("done");
    expect(await inFlight).toBe("200 done");

    last.play("announceStop");
    await waitUntil(() => expect([...slow.signals, ...last.signals]).toEqual([SIGTERM, SIGTERM]));
    for (const one of [slow, quick, last]) one.play("exit");
    await lists();
    const held = call(web);
    last.play("start", "healthy");
    expect(await held).toBe(`200 last ${AS_WEB}`);
  });

  test("sends the stop signal after half of the grace period, even if a request hangs", async () => {
    const { web, run, call, lists } = await aDockerHost();
    const arrived = Promise.withResolvers<ServerResponse>();
    const stuck = await run("stuck", 3, {
      listener: ({ method }, response) =>
        method === "POST" ? arrived.resolve(response) : response.end(),
      graceSeconds: 1,
    });
    await lists("stuck healthy");
    const inFlight = call(web);
    const response = await arrived.promise;
    stuck.play("announceStop");
    await waitUntil(() => expect(stuck.signals).toEqual([SIGTERM]));
    response.end("late");
    expect(await inFlight).toBe("200 late");
  });

  test("removes its rules at a stop, and after a restart keeps the addresses and completes a missed stop", async () => {
    const { agent, startAgent, web, run, lists, rules, redirected } = await aDockerHost();
    const old = await run("old", 3);
    await lists("old healthy");
    const address = await resolveFrom(web, "orders.weir");
    await expect(startAgent()).rejects.toThrow("run only one agent");
    expect(rules()).toContain(address);
    await agent.stop();
    expect([rules(), old.signals]).toEqual(["", []]);
    old.play("announceStop");
    await run("new", 4);
    await startAgent();
    await lists("new healthy");
    await answers(() => postFrom(web, redirected(address)), `200 new ${AS_WEB}`);
    await waitUntil(() => expect(old.signals).toEqual([SIGTERM]));
  });

  test("accepts a new token with another first service, and is not ready before it reaches a control plane", async () => {
    const { agent, cluster, startAgent, web, run, call } = await aDockerHost();
    await agent.stop();
    const join = await cluster.token("service", ["default/billing", "default/web"]);
    const joined = await startAgent({ join });
    await run("a", 3, { labels: { service: "billing" } });
    await answers(() => call(web, "billing.weir"), `200 a ${AS_WEB}`);
    await waitUntil(() => expect(joined.whyNotReady()).toEqual([]));
    await joined.stop();
    await cluster.stop();
    expect((await startAgent({ join })).whyNotReady().join()).toContain(
      "no control plane has accepted",
    );
  });

  test("drains a caller before the service that it calls when the agent stops", async () => {
    const { agent, web, run, call, lists } = await aDockerHost();
    const arrived = Promise.withResolvers<ServerResponse>();
    await run("called", 3, { labels: { service: "staging/orders" } });
    const caller = await run("caller", 4, {
      listener: ({ method }, response) =>
        method === "POST" ? arrived.resolve(response) : response.end(),
    });
    const expected = "200 called spiffe://weir/ns/default/svc/orders";
    await answers(() => call(caller, "orders.staging.weir"), expected);
    await lists("caller healthy");
    const inFlight = call(web);
    const response = await arrived.promise;
    const stopped = agent.stop();
    await lists("caller draining");
    response.end(await call(caller, "orders.staging.weir"));
    expect(await inFlight).toBe(`200 ${expected}`);
    await stopped;
  });

  test("keeps a service until the caller that the same deploy replaces has drained", async () => {
    const { engine, web, run, call, lists } = await aDockerHost();
    const arrived = Promise.withResolvers<ServerResponse>();
    const called = await run("called", 3, {
      labels: { service: "staging/orders", ...inProject("shop", "back") },
    });
    const labels = inProject(
      "orders",
      "front",
      "db:service_started:false,back:service_started:false",
    );
    const caller = await run("caller", 4, {
      labels,
      listener: ({ method }, response) =>
        method === "POST" ? arrived.resolve(response) : response.end(),
    });
    const expected = "200 called spiffe://weir/ns/default/svc/orders";
    await answers(() => call(caller, "orders.staging.weir"), expected);
    await lists("caller healthy");
    const inFlight = call(web);
    const response = await arrived.promise;
    engine.container("new", 5, labels).play("create");
    called.play("announceStop");
    caller.play("announceStop");
    await lists("caller draining");
    response.end(await call(caller, "orders.staging.weir"));
    expect(await inFlight).toBe(`200 ${expected}`);
    await waitUntil(() => expect([caller.signals, called.signals]).toEqual([[SIGTERM], [SIGTERM]]));
  });

  test.each(["replaced", "kept"])(
    "pauses a dependent caller that is then %s, and loses no request",
    async (fate) => {
      const { cluster, engine, port, serve, web, run, call } = await aDockerHost();
      const back = {
        ...{ service: "staging/orders", ...inProject("shop", "back") },
        port: String(port),
      };
      const labels = inProject("shop", "front", "back:service_started:false");
      const called = await run("called", 3, { labels: back });
      const caller: FakeContainer = await run("caller", 4, {
        labels,
        listener: async ({ method }, response) =>
          response.end(method === "POST" ? await call(caller, "orders.staging.weir") : ""),
      });
      await answers(() => call(web), "200 200 called spiffe://weir/ns/default/svc/orders");
      const replacement = engine.container("new", 5, back);
      await serve(replacement, port, (_, response) => response.end("new"));
      replacement.play("create");
      called.play("announceStop");
      await waitUntil(() => expect(called.signals).toEqual([SIGTERM]));
      called.play("exit", "remove");
      const query = { namespace: "default", service: "orders", metadata: new Map() };
      const isPaused = async (): Promise<boolean> =>
        (await cluster.api().registry.listInstances(query)).instances.some(({ instance }) =>
          instance.metadata.has("weir-pause"),
        );
      const held = call(web);
      expect(await isPaused()).toBe(true);
      if (fate === "replaced") {
        caller.play("announceStop");
        await waitUntil(() => expect(caller.signals).toEqual([SIGTERM]));
        caller.play("exit", "remove");
        await run("front", 6, { labels });
      }
      replacement.play("start", "healthy");
      expect(await held).toBe(fate === "kept" ? "200 200 new" : `200 front ${AS_WEB}`);
      expect(await isPaused()).toBe(false);
    },
  );

  test("sends a first call that is held to the called port of the replacement", async () => {
    const { web, run, serve, redirected, lists, port } = await aDockerHost();
    const second = await freePort();
    const labels = { port: `${port},${second}` };
    const old = await run("old", 3, { labels });
    await lists("old healthy");
    old.play("announceStop");
    await waitUntil(() => expect(old.signals).toEqual([SIGTERM]));
    old.play("exit", "remove");
    // The agent learns of this container after the removal, so only the control plane still knows the ports.
    const caller = await run("caller", 5, { labels: { service: "staging/web" } });
    await resolveFrom(caller, "web.weir");
    const held = postFrom(web, redirected(await resolveFrom(web, "orders.weir"), second));
    await serve(await run("new", 4, { labels }), second, (_, response) => response.end("second"));
    expect(await held).toBe("200 second");
  });

  test("without a control plane, serves a restarted container, and does not deny that a service exists", async () => {
    const { cluster, web, run, call } = await aDockerHost();
    const container = await run("a", 3);
    await answers(() => call(web), `200 a ${AS_WEB}`);
    await cluster.stop();
    container.play("exit");
    await waitUntil(async () => expect(await call(web)).toMatch(/^50/));
    container.play("start", "healthy");
    await answers(() => call(web), `200 a ${AS_WEB}`);
    await expect(resolveFrom(web, "billing.weir")).rejects.toThrow("ESERVFAIL");
  });

  test("fails a held request if Compose starts the replacement only after the caller has exited", async () => {
    const { engine, web, run, call } = await aDockerHost();
    const inShop = (service: string) => ({
      Config: { Labels: { "weir.mesh/service": service, "com.docker.compose.project": "shop" } },
    });
    const old = await run("old", 3);
    await answers(() => call(web), `200 old ${AS_WEB}`);
    const replacement = engine.container("new", 4, {});
    [web.changes, replacement.changes] = [inShop("web"), inShop("orders")];
    replacement.play("create");
    old.play("announceStop");
    await waitUntil(() => expect(old.signals).toEqual([SIGTERM]));
    old.play("exit");
    const held = call(web);
    web.play("announceStop");
    expect(await held).toMatch(/^503 .*until this caller/);
  });

  test("reports wrong labels and a lost engine to weir check, and keeps serving", async () => {
    const { agent, cluster, engine, config, web, run, call, lists } = await aDockerHost();
    await run("typo", 4, { labels: { protocl: "grpc" } });
    await run("uncovered", 5, { labels: { service: "billing" } });
    const good = await run("good", 3);
    await lists("good healthy");
    await engine.stop();
    await waitUntil(async () => {
      const check = await runWeirCheck(
        "--server",
        cluster.address,
        "--identity",
        cluster.operatorFolder,
        "--agent",
        agent.programs()[0]?.admin ?? "",
      );
      expect(check.ids).not.toContain("agent-listener-unreachable");
      expect(check.of("container-not-joined")).toMatch(/container typo .*weir.mesh\/protocl/);
      expect(check.of("container-not-joined")).toMatch(/container uncovered .*no certificate/);
      expect(check.of("docker-host-failing")).toContain(engine.socketPath);
    });
    expect(await call(web)).toBe(`200 good ${AS_WEB}`);
    expect((await fetch(`http://${agent.adminAddress}/ready`)).status).toBe(503);

    good.play("exit", "remove");
    await engine.start();
    await lists();
    const token = await cluster.token("service", ["default/billing"]);
    expect(
      await agent.reload(() =>
        config(`programs: [{ service: billing, join: ${token} }]\naccessLog: errors`),
      ),
    ).toEqual({ applied: ["accessLog"], needRestart: [], failed: [] });
    await answers(() => call(web, "billing.weir"), `200 uncovered ${AS_WEB}`);
    await waitUntil(() => expect(agent.whyNotReady()).toEqual([]));
  });

  test("forwards outside names to the first DNS server that responds, but only for containers", async () => {
    const outside = await aControlPlaneServer({ dns: `127.0.0.1:${await freePort()}` });
    await registerEndpoint(outside.address, "a", 8080);
    const servers = [`127.0.0.1:${await freePort()}`, outside.compatListeners.dns ?? ""];
    const { web, engine } = await aDockerHost(() => servers);
    const name = "orders.service.consul";
    expect(await resolveFrom(web, name)).toBe("127.0.0.1");
    await expect(resolveFrom(engine.container("host", 1, {}), name)).rejects.toThrow("EREFUSED");
    const overTcp = await forwardDnsQuery(
      encode({ questions: [{ type: "A", name }] }),
      "tcp",
      servers,
    );
    expect(overTcp && decode(overTcp).answers).toMatchObject([{ data: "127.0.0.1" }]);
  });
});
