import { hostname } from "node:os";
import { join, resolve } from "node:path";
import { joinHostPort, splitHostPort } from "../../../core/model/host-port.ts";
import { MeshError } from "../../../core/model/mesh-error.ts";
import {
  hostsOf,
  type PlacedUpstream,
  type Placing,
  placeUpstreams,
} from "../../../core/routing/upstream-places.ts";
import { errorParts } from "../../../io/error-text.ts";
import { makeFolder } from "../../../io/file/make-folder.ts";
import { listen } from "../../../io/listener/listen.ts";
import type { UpstreamPort } from "../../../io/proxy/proxy-listener.ts";
import type { Log } from "../../../ports/log.ts";
import type { AgentConfig } from "../config.ts";
import { type CaptureRules, captureRules, tableOf } from "./core/capture-rules.ts";
import { accepts, capture, defaultGateways, keepCaptured } from "./io/capture.ts";
import { type OwnHosts, ownHosts, systemHosts, writeHosts } from "./io/hosts-file.ts";

/** The declared upstreams of a running agent. */
export interface OpenUpstreams {
  readonly placed: readonly PlacedUpstream[];
  readonly ports: readonly UpstreamPort[];
  /** Set when the command needs a hosts file of its own, and can have one. */
  readonly hosts: OwnHosts | undefined;
  /** The names that lead the command to a listener. */
  readonly direct: readonly string[];
  stop(): void;
}

/** Other systems have no `--capture`, and by default no loopback address except 127.0.0.1. */
const IS_LINUX = process.platform === "linux";

const USE_LOCAL_PORT = "Give the upstream a local port: --upstream SERVICE=127.0.0.1:PORT";

const OWN_NAME =
  "an upstream has this machine's name, which leads the program to its agent now: let it listen on 0.0.0.0 or an IP address, not on that name";

/** Finds the place of each upstream, sets the rules of capture, and says what cannot work. @throws MeshError */
export async function openUpstreams(
  config: AgentConfig,
  hasCommand: boolean,
  log: Log,
): Promise<OpenUpstreams> {
  const placing = placingOf(config, hasCommand);
  const refusals = await refusalsOf(
    placeUpstreams(config.upstream, placing),
    config.takeOver,
    placing,
  );
  const placed = placeUpstreams(config.upstream, { ...placing, refusals });
  const unresolved = placed.filter(
    ({ names, host, address }) => names.length > 0 && placing.hosts.get(host) !== address,
  );
  const own =
    hasCommand && unresolved.length > 0 ? ownHosts(hostsOf(placed), placing.ownPorts) : undefined;
  const hosts = typeof own === "object" ? own : undefined;
  try {
    if (hosts === undefined)
      reportUnresolved(
        unresolved,
        placing,
        hasCommand ? String(own) : savedHosts(config, placed),
        log,
      );
    for (const { host, port, problem } of placed)
      if (problem !== undefined) log.warn({}, proxyOnly(`${host}:${port}`, problem));
    if (placed.some(({ names }) => names.includes(hostname().toLowerCase())))
      log.warn({}, OWN_NAME);
    const release = config.capture ? await keepCaptured(rulesOf(config), log) : undefined;
    const ports = placed.flatMap(({ listen, host, port }) =>
      listen === undefined ? [] : { listen, host: joinHostPort(host, port) },
    );
    const stop = (): void => {
      hosts?.remove();
      release?.();
    };
    const direct = placed.flatMap(({ listen, names, address }) =>
      names.filter(
        (name) => listen && (hosts !== undefined || placing.hosts.get(name) === address),
      ),
    );
    return { placed, ports, hosts, direct: [...new Set(direct)], stop };
  } catch (error) {
    hosts?.remove();
    throw error;
  }
}

/** Sets the rules of `--capture`, and leaves them. @throws MeshError */
export async function captureFor(config: AgentConfig): Promise<void> {
  await capture(rulesOf(config));
}

function rulesOf(config: AgentConfig): CaptureRules {
  const placing = placingOf(config, false);
  const closed = config.instances.filter(({ isPortClosed }) => isPortClosed);
  return captureRules({
    salt: placing.salt,
    upstreams: placeUpstreams(config.upstream, placing),
    closedPorts: closed.flatMap(({ instance }) => instance.ports.map(({ port }) => port)),
    allowed: [...config.captureAllow, ...(config.sidecar ? defaultGateways() : [])],
  });
}

function placingOf(
  config: AgentConfig,
  hasCommand: boolean,
): Placing & { hosts: Map<string, string> } {
  const { id, listen, sidecar, capture: isCaptured, instances } = config;
  // Jobs without an id may run side by side, and nothing but their own hosts file has their addresses.
  const ownPorts = instances.flatMap(({ instance }) => instance.ports.map(({ port }) => port));
  // With capture it must outlast a crash, and differ between agents that all have the default `listen`.
  const own = ownPorts.length > 0 ? ownPorts : config.upstream.map((one) => JSON.stringify(one));
  const lasting = isCaptured ? [listen, ...own].join() : listen;
  const unnamed = hasCommand && !isCaptured ? String(process.pid) : lasting;
  return {
    salt: sidecar === undefined ? id || unnamed : "",
    ownPorts,
    isCaptured,
    hosts: systemHosts(),
  };
}

async function refusalsOf(
  placed: readonly PlacedUpstream[],
  takeOver: boolean,
  { salt, isCaptured }: Placing,
): Promise<Map<string, string>> {
  const refusals = new Map<string, string>();
  for (const { listen: address, names, port } of placed) {
    if (address === undefined || names.length === 0) continue;
    const reasons: Readonly<Record<string, string>> = {
      EADDRINUSE: `another program of this machine listens on port ${port}`,
      EACCES: `port ${port} needs privileges`,
    };
    await listen(address, { name: "", flag: "", takeOver }, (socket) => socket.destroy()).then(
      async (listener) => {
        if (!isCaptured && !(await accepts(splitHostPort(address))))
          refusals.set(
            address,
            `a firewall rule blocks ${address} (if an agent with --capture left it: nft delete table inet ${tableOf(salt)})`,
          );
        await listener.stop();
      },
      ({ cause }: Error) =>
        refusals.set(address, reasons[errorParts(cause).code] ?? errorParts(cause).message),
    );
  }
  return refusals;
}

/** In place, because a mount does not follow a file that is replaced. @returns how a program gets it */
function savedHosts({ stateDir }: AgentConfig, placed: readonly PlacedUpstream[]): string {
  const path = resolve(join(stateDir, "hosts"));
  if (hostsOf(placed).size === 0) return "";
  makeFolder(stateDir);
  writeHosts(path, hostsOf(placed));
  return `it does not start the program; with systemd, give that BindReadOnlyPaths=${path}:/etc/hosts`;
}

/** @throws MeshError when a name leads to the program itself */
function reportUnresolved(
  unresolved: readonly PlacedUpstream[],
  { hosts }: Placing,
  why: string,
  log: Log,
): void {
  const fixable = unresolved.filter(({ listen }) => IS_LINUX || listen !== undefined);
  const lines = [...hostsOf(fixable.map((one) => ({ ...one, names: [one.host] })))].map((entry) =>
    entry.flat().join(" "),
  );
  const fix = `Add to the program's /etc/hosts, or to extra_hosts in Compose: ${lines.join("; ")}`;
  const looping = unresolved.find(
    ({ host, problem }) => problem && hosts?.get(host)?.startsWith("127."),
  );
  if (looping !== undefined)
    throw new MeshError(
      "INVALID_ARGUMENT",
      `/etc/hosts gives ${looping.host} an address of this machine, and ${looping.problem}, so calls would go there. ${IS_LINUX ? fix : USE_LOCAL_PORT}`,
    );
  if (lines.length > 0)
    log.warn(
      {},
      `the agent cannot give the program the names of its upstreams (${why}). Without them, clients that ignore proxy settings go around the mesh. ${fix}`,
    );
}

function proxyOnly(upstream: string, problem: string): string {
  if (!IS_LINUX)
    return `only clients that follow proxy settings can call ${upstream} (${problem}). Other clients bypass the mesh. ${USE_LOCAL_PORT}`;
  return (
    `only clients that follow proxy settings can call ${upstream}, because ${problem}. Most HTTP and gRPC clients do, and need nothing else. Others get ` +
    '"network is unreachable"; for those, add --capture, or use another port: --upstream SERVICE=127.0.0.1:PORT'
  );
}
