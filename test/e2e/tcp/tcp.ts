import { createServer } from "node:http";
import { WebSocketServer } from "ws";
import { Protocol } from "../../../src/gen/weir/v1/types.ts";
import { freePort, listenOnFreePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { PostgresServers } from "../../support/third-party/postgres.ts";
import { type AgentProcess, fetchMetrics, startAgent } from "../harness/agents.ts";
import {
  type ControlPlane,
  startControlPlane,
  waitUntilSettled,
} from "../harness/control-plane.ts";
import { type DrainStats, drainAndKill, type KillableInstance } from "../harness/drain-and-kill.ts";
import { type RegistrableProcess, Registrar } from "../harness/registrar.ts";
import { buildRunOutcome, type RunOutcome, type RunScale } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";
import { pgbenchSession, type SessionResult, webSocketSession } from "./tcp-clients.ts";

/** The number of concurrent clients of each kind. */
const CLIENTS = 2;

type Instance = RegistrableProcess & KillableInstance;

/** A service whose instances are replaced one after another. */
interface Fleet {
  readonly service: string;
  readonly registrar: Registrar;
  readonly start: (name: string) => Promise<Instance>;
  readonly olds: readonly Instance[];
}

/**
 * Replaces PostgreSQL and WebSocket servers under load, killing each as soon as `weir drain` reports SAFE. No new
 * connection may fail, and no session may be cut off.
 */
export function runTcpScenario(scale: RunScale, say: (line: string) => void): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const plane = await startControlPlane(stage, { settleAfter: scale.settleAfter });
    const databases = await PostgresServers.create();
    stage.onClose(() => databases.remove());
    const count = scale.instances;
    const start = (name: string) => databases.start(name);
    const fleets = [
      await startFleet(stage, plane, { service: "postgres", start, count }),
      await startFleet(stage, plane, { service: "chat", start: startChat, count }),
    ];
    const port = await freePort();
    const config = {
      subscribe: ["chat"],
      retries: { attempts: 0 },
      tcp: [{ listen: `127.0.0.1:${port}`, service: "postgres" }],
    };
    const agent = await startAgent(stage, { id: "agent", controlPlane: plane.address, config });
    await waitUntilSettled(plane);
    const clients = [
      () => pgbenchSession(databases.pgbench, port, true, scale.isSmall),
      () => pgbenchSession(databases.pgbench, port, false, scale.isSmall),
      () => webSocketSession(agent.origin, "chat.weir"),
    ];
    const loads = clients.map((client) => stage.load({ pauseMs: 0, lanes: CLIENTS }, client));
    const drains: DrainStats[] = [];
    for (let number = 0; number < count; number++) {
      for (const fleet of fleets) {
        const old = fleet.olds[number];
        if (old !== undefined) drains.push(await replace({ stage, plane, agent, fleet }, old));
      }
    }
    const sessions = await Promise.all(loads.map((load) => load.finish()));
    return summarise(sessions.flat(), drains);
  });
}

interface FleetPlan extends Pick<Fleet, "service" | "start"> {
  readonly count: number;
}

async function startFleet(
  stage: Stage,
  plane: ControlPlane,
  { service, start, count }: FleetPlan,
): Promise<Fleet> {
  const protocol = service === "postgres" ? Protocol.PROTOCOL_TCP : Protocol.PROTOCOL_HTTP1;
  const registrar = new Registrar(stage, plane, service, protocol);
  const olds: Instance[] = [];
  for (let number = 1; number <= count; number++) {
    const old = await start(`old-${number}`);
    stage.onClose(() => old.kill());
    await registrar.register(old);
    olds.push(old);
  }
  return { service, registrar, start, olds };
}

interface Setting {
  readonly stage: Stage;
  readonly plane: ControlPlane;
  readonly agent: AgentProcess;
  readonly fleet: Fleet;
}

async function replace(
  { stage, plane, agent, fleet }: Setting,
  old: Instance,
): Promise<DrainStats> {
  const { service, registrar, start } = fleet;
  const replacement = await start(old.name.replace("old", "new"));
  stage.onClose(() => replacement.kill());
  await registrar.register(replacement);
  await waitUntil(`${service} ${replacement.name} is known`, async () => {
    const labels = `{service="default/${service}",endpoint="${replacement.name}"}`;
    const samples = await fetchMetrics(agent);
    return samples.some((sample) => sample.labels === labels);
  });
  const drain = await drainAndKill(stage, plane, service, old);
  await registrar.deregister(old);
  stage.note(`${service} ${old.name}: SAFE after ${drain.waitedMs.toFixed(0)} ms, killed`);
  return drain;
}

/** Starts a WebSocket echo server that is based on the third-party `ws` package. */
async function startChat(name: string): Promise<Instance> {
  const server = createServer();
  const sockets = new WebSocketServer({ server });
  sockets.on("connection", (socket) => socket.on("message", (data) => socket.send(data)));
  const port = await listenOnFreePort(server);
  const kill = async (): Promise<void> => {
    for (const socket of sockets.clients) socket.terminate();
    server.close();
    server.closeAllConnections();
  };
  return { name, port, pid: process.pid, kill };
}

function summarise(sessions: readonly SessionResult[], drains: readonly DrainStats[]): RunOutcome {
  const figures = {
    requests: sessions.reduce((sum, { requests }) => sum + requests, 0),
    failed: sessions.reduce((sum, { failed }) => sum + failed, 0),
    replaced: drains.length,
    drain_wait_ms_max: Math.round(Math.max(...drains.map(({ waitedMs }) => waitedMs))),
  };
  const errors = sessions.flatMap(({ failed, error }) => (failed > 0 ? error : []));
  return buildRunOutcome("tcp", figures, errors.slice(0, 10));
}
