/** The start and stop of the Python and Go packages. `npm run e2e -- clients` also waits for certificates to expire. */
import { spawnSync } from "node:child_process";
import { chmodSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { expect, test } from "vitest";
import { idAndHolderOf, readIdentity } from "../../../src/identity/member/identity-folder.ts";
import { isInContainer } from "../../../src/shared/process/container-main.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { skipWithout } from "../../support/harness/requirements.ts";
import { RunningProcess } from "../../support/harness/running-process.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { startReplicaIn, startSecureCluster } from "../../support/identity/secure-cluster.ts";
import { aControlPlaneServer, registerEndpoint } from "../../support/mesh/mesh.ts";
import { installProgramsOrSkip } from "../harness/needs.ts";
import { Stage } from "../harness/stage.ts";
import { checkLateControlPlane } from "./late-control-plane.ts";
import { buildPackageClients, buildRegistrationClients } from "./programs.ts";

test("the packages wait for a control plane whose name or port is not available at first", async (context) => {
  const probe = spawnSync("unshare", ["-rnm", "ip", "link", "set", "lo", "up"]);
  context.skip(probe.status !== 0, "this user cannot create a network namespace");
  skipWithout("nsenter");
  await installProgramsOrSkip(context, buildPackageClients);
  const { shortfalls } = await Stage.run(() => undefined, checkLateControlPlane);
  expect(shortfalls).toEqual([]);
});

test("the packages catch up with a missed CA rotation, keep renewing in the stored format, and report a revocation", async (context) => {
  await installProgramsOrSkip(context, buildPackageClients);
  const clients = await buildPackageClients();
  const cluster = await startSecureCluster();
  const rotate = (step: string, certificateTtlSeconds = 0) =>
    cluster.api().identity.rotate({ step, caCert: "", caKey: "", certificateTtlSeconds });
  for (const { name } of clients)
    await cluster.joinWith(
      await cluster.token("service", [`default/${name}`]),
      join(cluster.folder, name),
    );
  await rotate("root");
  await cluster.operator.renew();
  await rotate("finish");
  await rotate("issuers", 10);

  const checks = clients.map(async ({ name, command }) => {
    const folder = join(cluster.folder, name);
    const instance = { namespace: "default", service: name, id: "own", port: await freePort() };
    const args = [`WEIR_IDENTITY=${folder}`, ...command(instance, cluster.address)];
    const former = readIdentity(folder);
    chmodSync(join(folder, "key.pem"), 0o640);
    const service = new RunningProcess("env", args, {});
    await service.line(/^registered$/m);
    const first = readIdentity(folder)?.key;
    await waitUntil(`${name} renews again`, () => readIdentity(folder)?.key !== first);
    expect(await service.end(), name).toBe(0);

    const saved = readIdentity(folder) ?? expect.unreachable();
    expect(saved.trust.pin, name).toBe(cluster.operator.trust().pin);
    expect(saved.replicas, name).toEqual(former?.replicas);
    const files = ["ca.pem", "key.pem", "cert.pem"].map((file) =>
      readFileSync(join(folder, file), "utf8"),
    );
    expect(files, name).toEqual([saved.trust.roots, saved.key, saved.certificates[0]]);
    expect(statSync(join(folder, "key.pem")).mode & 0o777, name).toBe(0o640);

    await (await cluster.identityIn(folder)).renew();

    await cluster
      .api()
      .identity.revoke({ name: idAndHolderOf(saved).holder, all: false, validateOnly: false });
    const refused = new RunningProcess("env", args, {});
    expect(await refused.exited, name).toBe(1);
    expect(refused.stderr, name).toContain("revoked");
  });
  await Promise.all(checks);
});

test("no client stops while its only replica restarts", async (context) => {
  await installProgramsOrSkip(context, buildRegistrationClients);
  const replica = await startReplicaIn(scratchFolder());
  const { registry } = await registerEndpoint(replica.address, "stays", 1);
  const query = { namespace: "default", service: "orders", metadata: new Map() };
  const programs = (await buildRegistrationClients()).map(({ name, command }, i) => {
    const args = command({ ...query, id: name, port: 3 + i }, replica.address);
    return new RunningProcess("env", ["INVOCATION_ID=1", ...args], {});
  });
  await waitUntil(async () =>
    expect(
      (await registry.listInstances(query)).instances,
      programs.map(({ stderr }) => stderr).join("\n"),
    ).toHaveLength(programs.length + 1),
  );
  await replica.stop();
  const ends = programs.map((program) => program.end().then(() => program.stderr));
  expect(await Promise.race([...ends, setTimeout(7_000, "all still serve")])).toBe(
    "all still serve",
  );
  await replica.start();
  await Promise.all(ends);
});

test("in Docker, the packages give up a drain when no replica accepts connections", async (context) => {
  context.skip(!isInContainer(), "this is not a container");
  await installProgramsOrSkip(context, buildPackageClients);
  const replica = await startReplicaIn(scratchFolder());
  const port = await freePort();
  const services = (await buildPackageClients()).map(({ name, command }) => {
    const instance = { namespace: "default", service: name, id: "own", port };
    return new RunningProcess("env", [
      "-u",
      "INVOCATION_ID",
      "DRAIN_SECONDS=3600",
      ...command(instance, replica.address),
    ]);
  });
  for (const service of services) await service.line(/^registered$/m);
  await replica.stop();
  for (const service of services) service.child.kill("SIGTERM");
  for (const service of services) {
    await service.line(/the drain did not complete/);
    expect(await service.exited).toBe(0);
  }
});

test("with default settings, no client stops while a Eureka client may still call it", async (context) => {
  await installProgramsOrSkip(context, buildRegistrationClients);
  const clients = await buildRegistrationClients();
  // The cache outlasts every client's deadline for other callers.
  const server = await aControlPlaneServer({
    eureka: "127.0.0.1:0",
    readerCacheTimes: "eureka=30s",
  });
  await registerEndpoint(server.address, "stays", 1);
  const { registry } = await registerEndpoint(server.address, "witness", 2);
  const query = { namespace: "default", service: "orders", metadata: new Map() };
  const running = clients.map(({ name, command }, i) => {
    const args = command({ ...query, id: name, port: 3 + i }, server.address);
    // The clients run as under systemd, even if the test runs in a container.
    return { name, program: new RunningProcess("env", ["INVOCATION_ID=1", ...args], {}) };
  });
  for (const { program } of running)
    await waitUntil(() => expect(program.stdout + program.stderr).toContain("registered"));
  // The Java example registers in the background.
  await waitUntil(async () =>
    expect((await registry.listInstances(query)).instances).toHaveLength(clients.length + 2),
  );
  await (await fetch(`http://${server.compatListeners.eureka}/eureka/apps`)).text();
  const lease = { ...query, instanceId: "witness", registrationId: "" };
  const stops = running.map(async ({ name, program }) => {
    await program.end();
    const { outcome, pending } = await registry.drain({ lease, deadlineMs: 0 });
    expect(outcome, JSON.stringify([name, pending, program.stderr])).toBe("safe");
  });
  await Promise.all(stops);
});
