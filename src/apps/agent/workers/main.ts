/** A further process of an agent with `--workers`. It knows only its primary. */
import { systemNameResolver } from "../../../io/host-lookup.ts";
import "../../../io/no-debugger.ts";
import { proberByKind } from "../../../client/prober-by-kind.ts";
import { newFastRandom } from "../../../core/model/fast-random.ts";
import { STOP_SIGNALS } from "../../../core/model/signals.ts";
import { keepNextTickFast } from "../../../io/fast-next-tick.ts";
import { openListenerSecurity } from "../../../io/listener-security.ts";
import { reserveOpenFiles } from "../../../io/open-files.ts";
import { programLog } from "../../../io/program-log.ts";
import { limitHeapGrowth, releaseStartMemory } from "../../../io/release-memory.ts";
import { systemClock as clock } from "../../../io/system-clock.ts";
import { PROBERS, requestDependencies } from "../runtime/io/request-dependencies.ts";
import { closeRequestPorts, openRequestPorts } from "../runtime/io/request-ports.ts";
import { type AgentDependencies, assembleAgent } from "../runtime/mesh-proxy.ts";
import { ForwardedTap } from "./forwarded-tap.ts";
import { GivenIdentity } from "./given-identity.ts";
import type { ToPrimary, ToWorker } from "./ports/messages.ts";
import { PrimaryLink } from "./primary-link.ts";
import { forWorker, sourceOf, type WorkerSettings } from "./settings.ts";

type Message = ToWorker<WorkerSettings>;

const send = (message: ToPrimary): void => void process.send?.(message, () => undefined);

function noControlPlane(): never {
  throw new Error("only the primary talks to the control plane");
}

const ALONE = {
  clock,
  random: newFastRandom(Math.floor(Math.random() * 2 ** 32)),
  newId: () => crypto.randomUUID(),
  watchSource: { open: noControlPlane },
  attachSource: { open: noControlPlane },
  openApi: noControlPlane,
  lastKnownGood: { load: () => undefined, save: () => Promise.resolve() },
  prober: proberByKind(PROBERS),
  nameResolver: systemNameResolver,
};

/** @returns takes all later messages */
async function start({ settings, credentials, issued }: Extract<Message, { type: "start" }>) {
  const { softwareVersion, hasCommand } = settings;
  let { config } = settings;
  const log = programLog({ env: process.env, name: "agent", format: config.logFormat });
  const security = openListenerSecurity(config, clock, log);
  const identity = credentials && new GivenIdentity(credentials);
  const { pools, ...sending } = await requestDependencies(config, {
    softwareVersion,
    log,
    identity,
  });
  const tap = new ForwardedTap(clock, (records) => send({ type: "tapped", records }));
  let link: PrimaryLink | undefined;
  const deps: AgentDependencies = {
    ...{ ...ALONE, ...sending, softwareVersion, log, tap, source: () => sourceOf(config) },
    openUplink(options) {
      link = new PrimaryLink(options, send);
      return link;
    },
  };
  const agent = assembleAgent(forWorker(config), hasCommand, deps);
  agent.start(config.id, { admin: "", inbound: [] });
  const { handler, edge } = agent;
  const shared = { handler, edge, inbound: [], pools, log, security, identity, issued };
  const ports = await openRequestPorts({ ...config, ...shared, takeOver: true, isWorker: true });
  releaseStartMemory();
  limitHeapGrowth();
  reserveOpenFiles(log);
  send({ type: "listening" });
  const handlers: {
    [Type in Message["type"]]?: (message: Extract<Message, { type: Type }>) => unknown;
  } = {
    service: (change) => link?.changed(change),
    shares: ({ shares }) => link?.options.limits.apply({ shares, toWatch: [] }),
    credentials: (message) => identity?.replace(message.credentials),
    issued: (message) => ports.certificates?.useIssued(message.issued),
    tap: ({ service }) => tap.open(service),
    page: ({ id, path }) =>
      send({ type: "page", id, body: agent.pages[path]?.({ path, query: new Map() }).body }),
    async reload(message) {
      ({ config } = message.settings);
      ports.certificates?.use(config.gateway?.ports ?? [], "none");
      await agent.reload(forWorker(config));
      // The primary has reported a file that cannot be used.
      await Promise.resolve()
        .then(security.reload)
        .catch(() => undefined);
    },
    async stop() {
      await closeRequestPorts(ports, config, log);
      await agent.stop();
      process.exit(0);
    },
  };
  return (message: Message) => void handlers[message.type]?.(message as never);
}

keepNextTickFast();
// A supervisor may signal all processes; the primary drains before it stops its workers.
for (const signal of [...STOP_SIGNALS, "SIGHUP", "SIGUSR2"]) process.on(signal, () => undefined);
process.on("disconnect", () => process.exit(1));

const early: Message[] = [];
let handle = (message: Message): void => void early.push(message);
process.on("message", (message: Message) => {
  if (message.type !== "start") return handle(message);
  void start(message).then((handler) => {
    handle = handler;
    for (const one of early.splice(0)) handler(one);
  });
});
