import { rmSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { join } from "node:path";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { weirGrpcServices } from "../../../src/api/grpc/weir-services.ts";
import type { ServerHostState } from "../../../src/api/server-host.ts";
import { memoryStore } from "../../../src/apps/control-plane/resources/io/local-store.ts";
import { startControlPlane } from "../../../src/apps/control-plane/start.ts";
import { updateEncoder } from "../../../src/discovery/wire/update.ts";
import { noRegistryStore } from "../../../src/registry/store/no-registry-store.ts";
import { HealthRegistry } from "../../../src/shared/grpc/server/health.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { idleAlarmsOf, quietLog, testResolver } from "../../support/control-plane/control-plane.ts";
import { startTestGrpcServer } from "../../support/control-plane/grpc-test-server.ts";
import { freeAddress, freePort } from "../../support/harness/free-port.ts";
import { serveLocally } from "../../support/harness/local-server.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { aRunningServer } from "../../support/mesh/mesh.ts";
import { WEIR_VERSION } from "../../support/programs/version.ts";
import { runWeirCheck } from "../../support/programs/weir-check.ts";
import { WeirProcess } from "../../support/programs/weir-process.ts";

/** Tests `weir check` with real faults in the control plane and in the connection to it. */

beforeEach(() => {
  vi.stubEnv("WEIR_LOG_LEVEL", "silent");
});

async function aServer(more: Record<string, string | boolean> = {}, version = WEIR_VERSION) {
  return aRunningServer({ listen: await freeAddress(), ...more }, version);
}

/** Starts a TCP server that is not Weir. @returns its address. */
async function aForeignTcpServer(answer: (socket: Socket) => void): Promise<string> {
  return (await serveLocally(createServer(answer))).address;
}

test("weir check reports a stopped server as unreachable, and --wait waits for its restart [full]", async () => {
  const listen = `127.0.0.1:${await freePort()}`;
  const first = await aServer({ listen });
  await first.stop();
  const gone = await runWeirCheck("--server", listen);
  expect(gone.exit).toBe(1);
  expect(gone.of("control-plane-unreachable")).toContain(`weir server --listen ${listen}`);
  const waiting = new WeirProcess(["check", "--server", listen, "--wait", "20s", "-o", "json"]);
  await waiting.line(/waiting for .*control-plane-unreachable/);
  await aServer({ listen });
  await waiting.exited;
  const { findings } = JSON.parse(waiting.stdout) as { findings: { id: string }[] };
  expect(findings.map(({ id }) => id)).not.toContain("control-plane-unreachable");
});

test("weir check exits with 7 when --wait times out", async () => {
  const { exit, ids } = await runWeirCheck("--server", "127.0.0.1:1", "--wait", "1s");
  expect(exit).toBe(7);
  expect(ids).toContain("control-plane-unreachable");
});

test("weir check reports a host name that does not resolve", async () => {
  const run = await runWeirCheck("--server", "no-such-host.invalid:7400");

  expect(run.of("control-plane-unreachable")).toContain("getent hosts");
});

test("weir check detects an admin port given in place of the gRPC port [full]", async () => {
  const { adminAddress } = await aServer();
  const run = await runWeirCheck("--server", adminAddress);
  expect(run.exit).toBe(1);
  expect(run.of("control-plane-not-grpc")).toContain("is an admin port of Weir");
});

test("weir check reports a server that never responds as hanging [full]", async () => {
  const address = await aForeignTcpServer(() => undefined);
  expect((await runWeirCheck("--server", address)).of("control-plane-hangs")).toContain(
    "timed out",
  );
});

test("weir check reports a server that speaks neither HTTP nor gRPC", async () => {
  const address = await aForeignTcpServer((socket) => socket.write("220 mail.example ESMTP\r\n"));
  const run = await runWeirCheck("--server", address);
  expect(run.of("control-plane-not-grpc")).toContain("other than HTTP");
});

test("weir check reports a gRPC server that is not Weir", async () => {
  const address = await startTestGrpcServer([new HealthRegistry().service()]);
  const run = await runWeirCheck("--server", address);
  expect(run.ids).toContain("control-plane-not-weir");
});

test("weir check reports an unreachable admin port [full]", async () => {
  const { grpcAddress } = await aServer();
  const admin = `127.0.0.1:${await freePort()}`;
  const run = await runWeirCheck("--server", grpcAddress, "--admin", admin);
  expect(run.of("admin-unreachable")).toContain(admin);
});

test("weir check reports version skew, a missing state directory and an unsettled server [full]", async () => {
  const { grpcAddress } = await aServer({ settleAfter: "1h" }, "9.8.7");
  const run = await runWeirCheck("--server", grpcAddress);
  expect(run.of("version-skew")).toContain("./weir-mesh-9.8.7.tgz");
  expect(run.of("server-unsettled")).toContain(`weir check --wait 60s --server ${grpcAddress}`);
});

test("weir check reports plaintext on a non-loopback address [full]", async () => {
  const { grpcAddress } = await aServer({ listen: "0.0.0.0:0", insecure: true });
  const server = grpcAddress.replace("0.0.0.0", "127.0.0.1");
  expect((await runWeirCheck("--server", server)).of("plaintext-beyond-loopback")).toContain(
    "grpc",
  );
});

test("weir check reports a deleted state directory [full]", async () => {
  const stateDir = join(scratchFolder(), "state");
  const { grpcAddress } = await aServer({ stateDir });
  const before = await runWeirCheck("--server", grpcAddress);
  expect(before.ids).not.toContain("state-directory-unusable");
  rmSync(stateDir, { recursive: true });
  const run = await runWeirCheck("--server", grpcAddress);
  expect(run.exit).toBe(1);
  expect(run.of("state-directory-unusable")).toContain(`mkdir -p ${stateDir}`);
});

test("weir check reports exhausted machine resources and a clock offset [full]", async () => {
  const host: ServerHostState = {
    listeners: () => [],
    finishedCalls: () => [],
    dnsAnswers: () => new Map(),
    certificate: () => undefined,
    stateDirectory: () => ({ path: "/state", freeBytes: 1e6, totalBytes: 1e11, problem: "" }),
    process: () => ({
      eventLoopLagMs: 700,
      isOverloaded: false,
      heapUsedBytes: 9e8,
      heapLimitBytes: 1e9,
      containerLimitBytes: 0,
      openFiles: 900,
      openFilesLimit: 1_024,
    }),
  };
  const plane = startControlPlane({
    replicaId: "poor",
    softwareVersion: WEIR_VERSION,
    clock: { ...systemClock, wallMs: () => systemClock.wallMs() + 60_000 },
    log: quietLog,
    store: {
      ...noRegistryStore,
      load: () => ({ ...noRegistryStore.load(), problems: ["a bad journal"] }),
    },
    resourceStore: memoryStore(systemClock),
    encoder: updateEncoder,
    resolver: testResolver,
    host,
    settleAfterMs: 0,
  });
  onTestFinished(() => plane.stop());
  const health = new HealthRegistry();
  const address = await startTestGrpcServer(
    weirGrpcServices({ ...plane.access, health, alarms: idleAlarmsOf(plane) }),
  );
  const run = await runWeirCheck("--server", address);
  expect(run.exit).toBe(1);
  expect(run.of("clock-offset")).toMatch(/1m ahead|59\.\ds ahead/);
  expect(run.of("disk-nearly-full")).toContain("1 MiB of");
  expect(run.of("open-files-low")).toContain("900 of at most 1024");
  expect(run.of("heap-near-limit")).toContain("--max-old-space-size");
  expect(run.of("event-loop-lag")).toContain("700ms");
  expect(run.of("server-degraded")).toContain("a bad journal");
});
