import type { ControlPlaneApi, ServerStatusResponse } from "../../../api/control-plane-api.ts";
import type { PortInspector, ProbedPage, TlsTrustOptions } from "../../../diagnosis/check-probe.ts";
import { trustFromWire } from "../../../identity/member/identity-client.ts";
import { hasErrorCondition } from "../../../shared/core/error-condition.ts";
import { isWildcard, portOf, withoutPort } from "../../../shared/core/host-port.ts";
import { isThisMachine } from "../../../shared/core/loopback.ts";
import { ignoreMeshError, MeshError } from "../../../shared/core/mesh-error.ts";
import type { CliContext } from "../context.ts";
import type {
  AdminPortFacts,
  CheckFacts,
  ClockFacts,
  ConnectionFacts,
  LocalAgentFacts,
  PortConflict,
} from "./facts.ts";
import { gatherAgent } from "./gather-agent.ts";
import { gatherCallerSupport } from "./gather-callers.ts";
import { gatherNats } from "./gather-nats.ts";

/** The default ports of Weir's programs, except for the control plane's API port. */
const DEFAULT_PORTS = {
  admin: { port: 7401, use: "the control plane's admin port", flag: "weir server --admin" },
  agentAdmin: { port: 15_000, use: "the agent's admin port", flag: "weir agent --admin" },
  agentListen: { port: 15_001, use: "the agent's proxy port", flag: "weir agent --listen" },
} as const;

/** The facts that only the replica's own diagnosis reads. */
const KNOWN_TO_REPLICA = {
  agents: undefined,
  services: undefined,
  alarms: undefined,
  callers: undefined,
};

export interface CheckScope {
  readonly target: Pick<
    ConnectionFacts,
    "address" | "flags" | "usesTls" | "hasToken" | "isIdentityUnusable"
  > & {
    readonly trust: TlsTrustOptions;
  };
  readonly connect: (address: string) => Promise<ControlPlaneApi>;
  /** The namespace whose services are checked; empty for all namespaces. */
  readonly namespace: string;
  /** The control plane's admin address; `undefined` to use the address that the control plane reports. */
  readonly adminAddress: string | undefined;
  readonly agent: { readonly address: string; readonly isAsked: boolean };
  /** `host:port` of the monitoring pages of NATS servers, as the user named them. */
  readonly natsMonitors: readonly string[];
}

type Context = Pick<CliContext, "clock" | "version">;

/** Collects facts from everything that can be reached. Rejects only for errors that no rule could report. */
export async function gatherCheckFacts(
  context: Context,
  probe: PortInspector,
  question: CheckScope,
): Promise<CheckFacts> {
  const [{ failure, ...plane }, agent] = await Promise.all([
    gatherControlPlane(context, question),
    gatherAgent(probe, question.agent.address, question.agent.isAsked),
  ]);
  const announced = agent.isAsked ? [] : await probe.announcedAgents();
  const { server } = plane;
  const [target, adminPort, takenPorts, natsServers] = await Promise.all([
    gatherTarget(probe, question, failure),
    gatherAdminPort(probe, question, server),
    gatherTakenPorts(probe, question, server !== undefined, agent),
    gatherNats(probe, question.natsMonitors, plane.cluster, question.target.address),
  ]);
  return {
    ...plane,
    ...KNOWN_TO_REPLICA,
    cliVersion: context.version,
    wallMs: context.clock.wallMs(),
    target,
    natsServers,
    adminPort,
    agent,
    otherAgents: announced.filter((address) => address !== agent.address),
    takenPorts,
  };
}

interface PlaneFacts
  extends Pick<
    CheckFacts,
    "clock" | "server" | "cluster" | "diagnosis" | "callerSupport" | "meshMode"
  > {
  readonly failure: MeshError | undefined;
}

async function gatherControlPlane(context: Context, question: CheckScope): Promise<PlaneFacts> {
  const facts: { -readonly [Key in keyof PlaneFacts]: PlaneFacts[Key] } = {
    failure: undefined,
    clock: undefined,
    server: undefined,
    cluster: undefined,
  };
  const { target, namespace } = question;
  let api: ControlPlaneApi | undefined;
  try {
    api = await question.connect(target.address);
    // The first call also opens the connection; the second one measures the round trip.
    facts.server = await api.admin.getStatus({});
    facts.clock = await gatherClock(context, api);
    facts.cluster = await api.admin.listMembers({});
    facts.diagnosis = await api.admin.diagnose({
      namespace,
      clientVersion: context.version,
      serverAddress: target.address,
      commandFlags: target.flags,
    });
    facts.callerSupport = await gatherCallerSupport(api, question.connect, namespace);
    if (target.usesTls) facts.meshMode = await gatherMeshMode(api);
  } catch (error) {
    if (!(error instanceof MeshError)) throw error;
    facts.failure = error;
  } finally {
    api?.close();
  }
  return facts;
}

/** The advice for a missing instance depends on the mode. Ignores errors, as a replica without a CA rejects the call. */
async function gatherMeshMode(api: ControlPlaneApi): Promise<CheckFacts["meshMode"]> {
  const authority = await api.identity.getAuthority({}).catch(ignoreMeshError());
  return authority?.trust && trustFromWire(authority.trust).mode;
}

async function gatherClock({ clock }: Context, api: ControlPlaneApi): Promise<ClockFacts> {
  const startMs = clock.nowMs();
  const wallMs = clock.wallMs();
  const state = await api.admin.getStatus({});
  const tripMs = clock.nowMs() - startMs;
  return { offsetMs: state.wallMs - (wallMs + tripMs / 2), uncertaintyMs: tripMs / 2 };
}

async function gatherTarget(
  probe: PortInspector,
  { target }: CheckScope,
  failure: MeshError | undefined,
): Promise<ConnectionFacts> {
  const { trust, ...known } = target;
  const { address, usesTls } = known;
  const port = failure === undefined ? undefined : await probe.port(address);
  const page = port?.kind === "http1" ? await probe.page(address, "/version") : undefined;
  // An initialised cluster's ports accept both TLS and plaintext, so a plaintext response does not rule out TLS.
  const mayBeTls = port === undefined || port.kind === "tls" || port.kind === "http2";
  const isTls = usesTls ? mayBeTls : port?.kind === "tls";
  const shown = isTls ? await probe.certificate(address, trust) : undefined;
  return {
    ...known,
    failure: failure && {
      code: failure.code,
      message: failure.message,
      isClientRejected: hasErrorCondition(failure, "CLIENT_CERTIFICATE_REJECTED"),
    },
    port: port && shown ? { ...port, kind: "tls" } : port,
    httpVersionPage: page?.status === 200 ? page.body : "",
    // Report an unknown CA only if the user passed TLS flags. Without them, there is no expected CA to compare with.
    certificate: shown && (usesTls ? shown : { ...shown, trustProblem: "" }),
  };
}

async function gatherAdminPort(
  probe: PortInspector,
  { adminAddress, target }: CheckScope,
  server: ServerStatusResponse | undefined,
): Promise<AdminPortFacts | undefined> {
  const address = adminAddress ?? reachableAdmin(target.address, server);
  if (address === undefined) return undefined;
  const port = await probe.port(address);
  const isWeir =
    port.kind === "tls" ||
    (port.kind === "http1" && (await probe.page(address, "/version")) !== undefined);
  return { address, port, isWeir };
}

/** Returns the server's admin address as reachable from here; `undefined` if it is another machine's loopback. */
function reachableAdmin(
  target: string,
  server: ServerStatusResponse | undefined,
): string | undefined {
  const listener = server?.listeners.find(({ name }) => name === "admin");
  if (listener === undefined) return undefined;
  const host = withoutPort(listener.address);
  if (isThisMachine(host)) return isThisMachine(withoutPort(target)) ? listener.address : undefined;
  const isEverywhere = isWildcard(listener.address);
  return isEverywhere ? `${withoutPort(target)}:${portOf(listener.address)}` : listener.address;
}

/** Finds default ports that are occupied, but not by a responsive Weir. Ports where Weir has responded are not probed. */
async function gatherTakenPorts(
  probe: PortInspector,
  { target }: CheckScope,
  hasServer: boolean,
  agent: LocalAgentFacts,
): Promise<readonly PortConflict[] | undefined> {
  if (!isThisMachine(withoutPort(target.address))) return undefined;
  const { admin, agentAdmin, agentListen } = DEFAULT_PORTS;
  const wanted = [
    ...(hasServer ? [] : [admin]),
    ...(agent.pages === undefined ? [agentAdmin, agentListen] : []),
  ].filter(({ port }) => port !== portOf(target.address));
  const found = await Promise.all(
    wanted.map(async (which): Promise<PortConflict[]> => {
      const address = `127.0.0.1:${which.port}`;
      const { kind, detail } = await probe.port(address);
      if (["closed", "timeout", "unroutable", "no-host"].includes(kind)) return [];
      if (kind !== "http1" && kind !== "tls")
        return [{ ...which, isForeign: kind !== "silent", detail }];
      const page = await probe.page(address, "/version");
      if (page === undefined)
        return [{ ...which, isForeign: false, detail: `${detail}, but a request got no response` }];
      return isPageOfWeir(page) ? [] : [{ ...which, isForeign: true, detail }];
    }),
  );
  return found.flat();
}

/** Proxy errors have a reason, even under overload. Admin pages report a version, or ask for a token. */
function isPageOfWeir({ body, reason }: ProbedPage): boolean {
  return reason !== undefined || /"version":|\bweir\b|--token-file/i.test(body);
}
