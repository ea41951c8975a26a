#!/usr/bin/env node
import { readTextFile } from "../../shared/files/text-file.ts";
import { identityServices } from "./identity/io/identity-services.ts";
import "../../shared/process/no-debugger.ts";
import { readFileSync } from "node:fs";
import { hostname } from "node:os";
import { isatty } from "node:tty";
import type { ControlPlaneApi } from "../../api/control-plane-api.ts";
import type { ControlPlaneAccessSettings } from "../../client/control-plane-access.ts";
import { errorMessage, MeshError } from "../../shared/core/mesh-error.ts";
import { STOP_SIGNALS } from "../../shared/core/signals.ts";
import { softwareVersionOf } from "../../shared/core/software-version.ts";
import { NO_IDENTITY } from "../../shared/core/trust.ts";
import { waitForStopSignal } from "../../shared/process/stop-signals.ts";
import { logsToJournal, withJournalPriority } from "../../shared/process/systemd-journal.ts";
import { hasTerminal, isInForeground, isTerminalGone } from "../../shared/process/terminal.ts";
import { systemClock } from "../../shared/timing/system-clock.ts";
import { buildCommit, storedCommit } from "./build-commit.ts";
import type { MethodCaller } from "./call/method-caller.ts";
import type { CliContext } from "./context.ts";
import { EXIT } from "./exit-code.ts";
import { ensureReaper, originalArguments, originalEnvironment } from "./first-process.ts";
import { joinedServers } from "./identity/io/joined-servers.ts";
import { hideSecretArguments } from "./process-title.ts";
import { createProgramLoader } from "./programs/loadable-programs.ts";
import { runCli } from "./programs/program.ts";
import { createSystemdClient } from "./systemd/io/local-systemd.ts";

/** How long the process waits for open connections to close after the command ends. */
const LINGER_MS = 1_000;

function hasColours(): boolean {
  const { NO_COLOR, TERM } = process.env;
  return process.stdout.isTTY === true && !NO_COLOR && TERM !== "dumb";
}

function terminalSize(): { rows: number; columns: number } | undefined {
  const { isTTY, rows, columns } = process.stdout;
  return isTTY && process.env["TERM"] !== "dumb" ? { rows, columns } : undefined;
}

function readVersion(): string {
  const file = new URL("../../../package.json", import.meta.url);
  return (JSON.parse(readFileSync(file, "utf8")) as { version: string }).version;
}

/** Calls the reload listener on SIGHUP. If the terminal was closed, terminates the program and its children instead. */
function onHangup(listener: () => void): void {
  process.on("SIGHUP", () => {
    if (isTerminalGone()) process.kill(process.pid, "SIGTERM");
    else listener();
  });
}

/** gRPC is loaded on demand: without it, `weir version` takes a tenth of the time. */
async function connect(
  address: string,
  settings: ControlPlaneAccessSettings,
): Promise<ControlPlaneApi> {
  const [{ connectApi }, { openControlPlaneAccess: controlPlaneAccess }] = await Promise.all([
    import("../../client/grpc/api-client.ts"),
    import("../../client/open-control-plane-access.ts"),
  ]);
  const access = await withIdentity([address], settings);
  return connectApi(address, controlPlaneAccess(access, systemClock, await log()));
}

async function withIdentity(addresses: readonly string[], settings: ControlPlaneAccessSettings) {
  const identities = await import("./identity/io/with-identity.ts");
  return identities.withIdentity(settings, {
    addresses,
    clock: systemClock,
    log: await log(),
  });
}

/** Creates a client with a silent log, because commands report the connection state themselves. */
async function client(addresses: readonly string[], settings: ControlPlaneAccessSettings) {
  const [{ ControlPlaneClient }, { createClientDependencies: clientDependencies }] =
    await Promise.all([
      import("../../client/control-plane-client.ts"),
      import("../../client/system-dependencies.ts"),
    ]);
  const dependencies = clientDependencies(
    await withIdentity(addresses, settings),
    context.version,
    await log(),
  );
  return new ControlPlaneClient(addresses, { ...dependencies, log: await log("silent") });
}

/** Connects as a mesh client, so that the service's policy picks the endpoint and drains wait for the call. */
async function openMethods(
  addresses: readonly string[],
  settings: ControlPlaneAccessSettings,
  { namespace, service }: { readonly namespace: string; readonly service: string },
): Promise<MethodCaller> {
  const [{ Mesh }, { GrpcMethodCaller }] = await Promise.all([
    import("../library/main.ts"),
    import("./call/io/method-caller.ts"),
  ]);
  const name = `${namespace}/${service}`;
  const { ca, cert, key, serverName, token, tokenFile, insecure } = settings;
  const { identity = NO_IDENTITY } = await withIdentity(addresses, settings);
  const mesh = await Mesh.connect({
    controlPlane: [...addresses],
    subscribe: [name],
    identity,
    tls: { ca, cert, key, serverName },
    token,
    tokenFile,
    insecure,
  });
  const caller = new GrpcMethodCaller(`weir:${name}`);
  return {
    call: (call, onAnswer) => caller.call(call, onAnswer),
    async close() {
      await caller.close();
      await mesh.close();
    },
  };
}

async function agentPage(address: string, path: string, settings: ControlPlaneAccessSettings) {
  const { ca, cert, key, serverName } = settings;
  const [{ fetchAgentPage: ask }, { ClientCertificateFiles }] = await Promise.all([
    import("./agent-page.ts"),
    import("../../shared/tls/client-certificates.ts"),
  ]);
  const isTls = ca !== undefined || cert !== undefined;
  const files = isTls && new ClientCertificateFiles({ ca, cert, key }, systemClock, await log());
  const certificate = files ? files.current() : undefined;
  const authorization = await authorizationFor(address, settings);
  return ask(address, path, { certificate, serverName, authorization });
}

/** Returns the Authorization header. A token is not sent to another machine in plaintext unless `insecure` is set. */
async function authorizationFor(address: string, settings: ControlPlaneAccessSettings) {
  if (settings.token === undefined && settings.tokenFile === undefined) return undefined;
  const { openControlPlaneAccess: controlPlaneAccess } = await import(
    "../../client/open-control-plane-access.ts"
  );
  const { metadata } = controlPlaneAccess(settings, systemClock, await log());
  return metadata(address).get("authorization")[0]?.toString();
}

async function readText(path: string, maxMib?: number): Promise<string> {
  try {
    return readTextFile(path, maxMib);
  } catch (error) {
    throw new MeshError("INVALID_ARGUMENT", `cannot read ${path}: ${errorMessage(error)}`);
  }
}

async function log(level = "warn") {
  const { createTextLog: textLog } = await import("../../shared/log/text-log.ts");
  const write = (line: string): void => void process.stderr.write(`${line}\n`);
  return textLog({ level, name: "weir", hasColours: false, now: () => new Date(), write });
}

const context: CliContext = {
  // Shells set HOSTNAME, but usually do not export it.
  env: { HOSTNAME: hostname(), ...originalEnvironment(process.env) },
  clock: systemClock,
  version: softwareVersionOf(readVersion(), storedCommit()),
  commit: async () => buildCommit(),
  newId: () => crypto.randomUUID(),
  terminal: {
    hasColours: hasColours(),
    size: terminalSize,
    out: (text) => void process.stdout.write(text),
    say: (line, level) =>
      void process.stderr.write(
        `${level && logsToJournal(process.env) ? withJournalPriority(level, line) : line}\n`,
      ),
  },
  systemd: createSystemdClient(process.env),
  signals: {
    stop: (signals = STOP_SIGNALS) =>
      waitForStopSignal(signals, process.env["npm_lifecycle_event"] === "npx"),
    onHangup,
  },
  connect,
  client,
  openMethods,
  withIdentity,
  joinedServers,
  identityServices,
  localIdentity: async () =>
    (await import("./identity/io/local-identity.ts")).createIdentityStore(systemClock, await log()),
  checkProbe: async () => (await import("./check/system-check-probe.ts")).socketCheckProbe,
  kubernetes: async (choice) =>
    (await import("../../shared/kubernetes/kubernetes-api.ts")).openKubernetes(
      { ...choice, env: process.env },
      { clock: systemClock, random: Math.random, log: await log() },
    ),
  resolveHost: async (name) => {
    const { lookup } = await import("node:dns/promises");
    return (await lookup(name, { all: true })).map(({ address }) => address);
  },
  network: async () => (await import("../../shared/network/local-network.ts")).systemNetwork,
  async testAlarms(path, cluster) {
    const file = { path, text: await readText(path) };
    const { alarmSettingsWarnings } = await import("../control-plane/alarms/settings-warnings.ts");
    for (const warning of alarmSettingsWarnings(file))
      context.terminal.say(`weir: ${warning}`, "warn");
    return (await import("../control-plane/alarms/io/alarm-channels.ts")).sendTestAlarm(
      file,
      cluster,
    );
  },
  readText,
  readDocuments: async (path, maxMib) =>
    (await import("./resources/io/source-files.ts")).readSourceFiles(path, maxMib),
  readPolicies: async (path) =>
    (await import("../control-plane/resources/io/file-store.ts")).readResourceFile(path),
  backupFolder: async (path) =>
    (await import("./backup/io/backup-folder.ts")).openBackupFolder(path),
  composeHost: async () =>
    (await import("./compose/io/local-host.ts")).createComposeHost(
      process.cwd(),
      originalEnvironment(process.env),
    ),
  agentPage,
};

hideSecretArguments();

// A full log disk or a closed log pipe must not end a program that carries traffic.
const isDaemon = ["server", "agent", "gateway", "dev"].includes(process.argv[2] ?? "");
process.stderr.on("error", () => undefined);

// In `weir watch orders | head`, a closed pipe is the normal end.
process.stdout.on("error", (error: NodeJS.ErrnoException) => {
  if (!isDaemon) process.exit(error.code === "EPIPE" ? 0 : 1);
});

// A SIGHUP that arrives before the settings are read has nothing to reload.
if (isDaemon) process.on("SIGHUP", () => undefined);

// Uncaught exceptions and unhandled rejections end the process: a supervisor restarts it, and clients and agents
// tolerate the restart. 70 is EX_SOFTWARE. Source: sysexits.h.
process.on("uncaughtException", (error) => {
  context.terminal.say(
    `weir: internal error, please report this bug: ${error.stack ?? error.message}`,
    "error",
  );
  process.exit(70);
});

// Short commands keep V8's defaults, because a changed flag invalidates Node's code cache.
const command = process.argv[2] ?? "";
if (isDaemon || ["demo", "haproxy", "kubernetes", "mirror"].includes(command)) {
  const { prepareRuntime } = await import("../../shared/process/prepare-runtime.ts");
  const problem = await prepareRuntime(command);
  if (problem !== undefined) {
    context.terminal.say(`weir: ${problem}`, "error");
    process.exit(EXIT.permanent);
  }
}

const programs = createProgramLoader({
  context,
  readText: readTextFile,
  own: {
    hasTerminal,
    isInteractive: () => isatty(0) && isInForeground(),
    ensureReaper: () => ensureReaper(process.env),
  },
});
process.exitCode = await runCli(originalArguments(process.env), context, programs);
// A stopped daemon's remaining timers must not delay its restart or the machine's shutdown.
const isDone = isDaemon && !process.getActiveResourcesInfo().includes("TCPSocketWrap");
setTimeout(() => process.exit(), isDone ? LINGER_MS / 10 : LINGER_MS).unref();
