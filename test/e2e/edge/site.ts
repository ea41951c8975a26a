import { once } from "node:events";
import { rm, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { connect } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { connect as connectTls } from "node:tls";
import { freeAddress, freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { NatsServerProcess } from "../../support/replication/nats-server.ts";
import { findHaproxy } from "../../support/third-party/haproxy.ts";
import { startReplica } from "../harness/cluster.ts";
import type { Program, Stage } from "../harness/stage.ts";

export const STEP_TIMEOUT_MS = 90_000;

/** The load balancer's source address. It is not 127.0.0.1, so that direct clients need no PROXY header. */
const BALANCER = "127.0.0.2";

/** Starts two replicas in strict mode, and the service `shop`, which echoes `X-Forwarded-For`. */
export async function startEdgeMesh(stage: Stage) {
  const nats = await NatsServerProcess.start({ hasJetStream: true });
  stage.onClose(() => nats.stop());
  const addresses = [await freeAddress(), await freeAddress()] as const;
  const run = (...args: string[]) => stage.commandOutput([...args, "--identity", "operator"]);
  const weir = (...args: string[]) => run(...args, "--server", addresses.join(","));
  const replica = async (id: string, address: string, args: string[]) =>
    startReplica(stage, {
      id,
      address,
      args,
      adminAddress: await freeAddress(),
      settleAfter: "3s",
      nats: `nats://127.0.0.1:${nats.port}`,
      cut: () => undefined,
      heal: () => undefined,
    });
  const token = (...flags: string[]) =>
    waitUntil("a token", () => weir("token", "create", ...flags), { timeoutMs: STEP_TIMEOUT_MS });
  await run("init", "--state-dir", "replica-1");
  const first = await replica("replica-1", addresses[0], []);
  await replica("replica-2", addresses[1], ["--join", await token("--role", "replica")]);

  const port = await freePort();
  const shop = createServer(({ headers }, response) => response.end(headers["x-forwarded-for"]));
  await once(shop.listen(port, "127.0.0.1"), "listening");
  stage.onClose(() => void shop.close().closeAllConnections());
  stage.weir("shop", [
    ...["agent", "--join", await token("--service", "shop"), "--state-dir", "shop"],
    ...["--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--drain-deadline", "0s"],
    ...["--service", "shop", "--port", String(port)],
  ]);
  await weir("endpoints", "shop", "--wait", "1");
  return {
    addresses,
    first,
    edgeToken: await token("--service", "edge", "--uses", "10"),
    async findings(): Promise<string> {
      const access = ["--identity", "operator", "--server", addresses[1]];
      return (await stage.command(["check", "-o", "json", ...access])).stdout;
    },
    async route(hosts: readonly string[]): Promise<void> {
      const matches = hosts.length === 0 ? undefined : hosts.map((host) => ({ host }));
      const rules = [{ matches, backends: [{ service: "shop" }] }];
      const document = JSON.stringify({ kind: "Route", name: "edge", spec: { rules } });
      await writeFile(join(stage.directory, "edge.yaml"), document);
      await weir("apply", "-f", "edge.yaml");
    },
  };
}

export type EdgeMesh = Awaited<ReturnType<typeof startEdgeMesh>>;

export async function startGateway(stage: Stage, name: string, more: object) {
  const [http, https, admin] = [await freeAddress(), await freePort(), await freeAddress()];
  const ports = { http, https: `127.0.0.1:${https}`, admin, metrics: "none" };
  const own = { route: "edge", stateDir: name, proxyProtocol: [BALANCER] };
  await writeFile(
    join(stage.directory, `${name}.yaml`),
    JSON.stringify({ ...ports, ...own, ...more }),
  );
  let program: Program;
  const start = async (...flags: string[]): Promise<void> => {
    program = stage.weir(name, ["gateway", "--config", `${name}.yaml`, ...flags]);
    const { child } = program as ReturnType<Stage["script"]>;
    let said = "";
    for (const stream of [child.stdout, child.stderr])
      stream?.on("data", (piece) => {
        if (!said.includes("the agent is up")) said += piece;
      });
    await waitUntil(`${name} is up`, () => said.includes("the agent is up"), {
      timeoutMs: STEP_TIMEOUT_MS,
    });
    await waitUntil(`${name} is ready`, async () => (await fetch(`http://${admin}/ready`)).ok, {
      timeoutMs: STEP_TIMEOUT_MS,
    });
  };
  const end = async (one: Program, signal: NodeJS.Signals): Promise<void> => {
    one.signal(signal);
    await one.exited;
  };
  await start();
  return {
    name,
    ...ports,
    start,
    logPath: join(stage.directory, `${name}.log`),
    stop: (signal: NodeJS.Signals = "SIGTERM") => end(program, signal),
    loseDisk: () => rm(join(stage.directory, name), { recursive: true }),
    async takeOver(): Promise<void> {
      const former = program;
      await start("--take-over");
      await end(former, "SIGTERM");
    },
    /** The serial of the served certificate, or `undefined` if the certificate is not valid for the host. */
    async serialFor(servername: string, ca: string): Promise<string | undefined> {
      const socket = connectTls({ host: "127.0.0.1", port: https, servername, ca });
      return once(socket, "secureConnect")
        .then(() => socket.getPeerCertificate().serialNumber)
        .catch(() => undefined)
        .finally(() => socket.destroy());
    },
  };
}

export type TestGateway = Awaited<ReturnType<typeof startGateway>>;

/** Starts HAProxy with round robin over the gateways. It sends PROXY v1 headers for HTTP and v2 for HTTPS. */
export async function startBalancer(
  stage: Stage,
  httpPort: number,
  gateways: readonly TestGateway[],
) {
  const [httpsPort, controlPort] = [await freePort(), await freePort()];
  const section = (scheme: "http" | "https", port: number, header: string) => [
    `listen ${scheme}\n bind 127.0.0.1:${port}`,
    ...gateways.map((one) => ` server ${one.name} ${one[scheme]} source ${BALANCER} ${header}`),
  ];
  const lines = [
    `global\n maxconn 1000\n stats socket 127.0.0.1:${controlPort} level admin`,
    "defaults\n mode tcp\n balance roundrobin\n retries 2\n option redispatch 1",
    " timeout connect 5s\n timeout client 60s\n timeout server 60s",
    ...section("http", httpPort, "send-proxy"),
    ...section("https", httpsPort, "send-proxy-v2"),
  ];
  await writeFile(join(stage.directory, "haproxy.cfg"), `${lines.join("\n")}\n`);
  stage.spawnCommand("haproxy", ["env", findHaproxy() ?? "haproxy", "-db", "-f", "haproxy.cfg"]);
  const tell = (command: string) => text(connect(controlPort, "127.0.0.1").end(`${command}\n`));
  await waitUntil("HAProxy answers", () => tell("show info"), { timeoutMs: STEP_TIMEOUT_MS });
  return {
    httpsPort,
    set: ({ name }: TestGateway, state: "drain" | "ready") =>
      tell(["http", "https"].map((one) => `set server ${one}/${name} state ${state}`).join(";")),
  };
}
