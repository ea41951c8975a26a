import { hostname } from "node:os";
import { isDeepStrictEqual } from "node:util";
import {
  namesByAddress,
  type PlacedUpstream,
  placeUpstreams,
  type UpstreamPlacementOptions,
} from "../../../routing/core/upstream-places.ts";
import { splitHostPort } from "../../../shared/core/host-port.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import { makeFolder } from "../../../shared/files/make-folder.ts";
import { storageFailedError } from "../../../shared/files/storage-error.ts";
import { isBoundByThisProcess } from "../../../shared/listener/bound-port.ts";
import { listen } from "../../../shared/listener/listen.ts";
import type { Log } from "../../../shared/log/log.ts";
import { errorCodeAndMessage } from "../../../shared/network/error-text.ts";
import type { ApplicationConfig } from "../application/config.ts";
import type { ConfigChange } from "../runtime/change.ts";
import { type CacheDirectory, hasHostsFile, hostsPathIn } from "../runtime/io/state-directory.ts";
import { type CaptureOptions, captureRules, captureTableName } from "./core/capture-rules.ts";
import { acceptsTcpConnections, applyCaptureRules, CaptureRuleManager } from "./io/capture.ts";
import {
  createFileRestorer,
  createPrivateHostsFile,
  type PrivateHostsFile,
  readSystemHosts,
  writeHosts,
} from "./io/hosts-file.ts";

export interface UpstreamOptions {
  readonly hasCommand: boolean;
  readonly isInPod: boolean;
  readonly cache: CacheDirectory;
  readonly log: Log;
}

/** Other systems have no `--capture`, and by default no loopback address except 127.0.0.1. */
const IS_LINUX = process.platform === "linux";

const USE_LOCAL_PORT = "Give the upstream a local port: --upstream SERVICE=127.0.0.1:PORT";

const OWN_NAME =
  "an upstream has this machine's name, which leads the program to its agent now: let it listen on 0.0.0.0 or an IP address, not on that name";

/** Gives each declared upstream an address, and keeps the hosts file and the rules of `--capture` in line with them. */
export class Upstreams {
  placed: readonly PlacedUpstream[] = [];
  /** Set when the command needs a hosts file of its own, and can have one. */
  hosts: PrivateHostsFile | undefined;
  /** The host names that the agent's command can use directly, because they resolve to the agent's listeners. */
  direct: readonly string[] = [];
  readonly #options: UpstreamOptions;
  /**
   * Varies upstream addresses per agent. Fixed at startup, because running applications keep the addresses they
   * resolved.
   */
  readonly #salt: string;
  readonly #capture: CaptureRuleManager;

  constructor(first: ApplicationConfig, options: UpstreamOptions) {
    this.#options = options;
    this.#salt = saltOf(first, options.hasCommand, options.isInPod);
    this.#capture = new CaptureRuleManager(options.log);
  }

  get isCaptureInForce(): boolean {
    return this.#capture.isInForce;
  }

  /** Finds the address of each upstream, without changing anything. @throws MeshError */
  async place(config: ApplicationConfig, change: ConfigChange): Promise<PlacedUpstream[]> {
    const placing = placingOf(config, this.#salt);
    const own = new Set(this.placed.map(({ listen }) => listen));
    // Skip the test bind for ports that this process holds. Unless the reload frees them, the real bind fails later.
    const isOwn = (listen = ""): boolean =>
      own.has(listen) || (!change.isStart && isBoundByThisProcess(listen));
    const untried = placeUpstreams(config.upstream, placing).filter(({ listen }) => !isOwn(listen));
    const refusals = await refusalsOf(untried, change.bind.takeOver === true, placing);
    const placed = placeUpstreams(config.upstream, { ...placing, refusals });
    const lost = placed.find(
      ({ host, port, listen }) =>
        listen === undefined &&
        this.placed.some((one) => one.host === host && one.port === port && one.listen),
    );
    if (lost !== undefined)
      throw new MeshError(
        "INVALID_ARGUMENT",
        `the upstream ${lost.host}:${lost.port} would lose its listener, because ${lost.problem}. ${USE_LOCAL_PORT}`,
      );
    return placed;
  }

  /**
   * Prepares the hosts file and the capture rules. Bind the listeners first, so that a busy port changes neither.
   * @param drained resolves when the instances that the new configuration removes have drained
   */
  prepare(
    config: ApplicationConfig,
    placed: readonly PlacedUpstream[],
    change: ConfigChange,
    drained: () => Promise<void>,
  ): void {
    const placing = placingOf(config, this.#salt);
    if (change.isStart || !isDeepStrictEqual(placed, this.placed))
      change.onPrepare(() => this.#prepareNames(placed, placing, change));
    if (config.capture) {
      const options = captureOptionsOf(config, placing);
      change.onPrepare(() => this.#capture.prepare(options, change, drained));
    }
    change.onCommit(() => {
      this.placed = placed;
      const direct = placed.flatMap(({ listen, names, address }) =>
        names.filter(
          (name) => listen && (this.hosts !== undefined || placing.hosts.get(name) === address),
        ),
      );
      this.direct = [...new Set(direct)];
    });
  }

  /** Stops reinstalling the capture rules when the proxy is removed, because a new proxy may install its own. */
  retire(): void {
    this.#capture.stopChecking();
  }

  stop(): Promise<void> {
    this.hosts?.remove();
    return this.#capture.stop();
  }

  #prepareNames(
    placed: readonly PlacedUpstream[],
    placing: SystemPlacing,
    change: ConfigChange,
  ): void {
    const { hasCommand, log } = this.#options;
    const unresolved = placed.filter(
      ({ names, host, address }) => names.length > 0 && placing.hosts.get(host) !== address,
    );
    if (!hasCommand) reportUnresolved(unresolved, placing, this.#saveHosts(placed, change), log);
    else if (unresolved.length > 0 && this.hosts === undefined) {
      const own = createPrivateHostsFile(namesByAddress(placed), placing.ownPorts);
      if (typeof own === "string") reportUnresolved(unresolved, placing, own, log);
      else this.hosts = own;
    }
    for (const { host, port, problem } of placed)
      if (problem !== undefined) log.warn({}, proxyOnly(`${host}:${port}`, problem));
    if (placed.some(({ names }) => names.includes(hostname().toLowerCase())))
      log.warn({}, OWN_NAME);
  }

  /** Writes a hosts file for an application that the agent does not start. @returns advice for unresolved names */
  #saveHosts(placed: readonly PlacedUpstream[], change: ConfigChange): string {
    const { cache, log } = this.#options;
    const path = hostsPathIn(cache);
    const wanted = namesByAddress(placed);
    if (!cache.mayWrite()) return "another agent uses its state directory";
    if (wanted.size === 0 && !hasHostsFile(cache)) return "";
    try {
      // If this agent fails to take over from a running agent, restore that agent's hosts file.
      change.onRollback(createFileRestorer(path));
      makeFolder(cache.path);
      writeHosts(path, wanted);
    } catch (error) {
      const failure = storageFailedError("write", path, error);
      // If there are no upstream names, a read-only state directory must not prevent the agent from starting.
      if (wanted.size > 0 || !change.isStart) throw failure;
      log.warn({}, `the hosts file may contain names of removed upstreams: ${failure.message}`);
    }
    return `it does not start the program; with systemd, give that BindReadOnlyPaths=${path}:/etc/hosts`;
  }
}

/** Installs the rules of `--capture` permanently. @throws MeshError */
export async function installPermanentCapture(
  config: ApplicationConfig,
  isInPod: boolean,
): Promise<void> {
  await applyCaptureRules(
    captureRules(captureOptionsOf(config, placingOf(config, saltOf(config, false, isInPod)))),
  );
}

type SystemPlacing = UpstreamPlacementOptions & { readonly hosts: ReadonlyMap<string, string> };

function captureOptionsOf(
  config: ApplicationConfig,
  placing: UpstreamPlacementOptions,
): CaptureOptions {
  const closed = config.instances.filter(({ isPortClosed }) => isPortClosed);
  return {
    salt: placing.salt,
    upstreams: placeUpstreams(config.upstream, placing),
    closedPorts: closed.flatMap(({ instance }) => instance.ports.map(({ port }) => port)),
    allowed: config.captureAllow,
  };
}

function placingOf(config: ApplicationConfig, salt: string): SystemPlacing {
  return {
    salt,
    ownPorts: ownPortsOf(config),
    isCaptured: config.capture,
    hosts: readSystemHosts(),
  };
}

function ownPortsOf({ instances }: ApplicationConfig): number[] {
  return instances.flatMap(({ instance }) => instance.ports.map(({ port }) => port));
}

/** Returns the salt that gives each agent on a machine distinct upstream addresses. */
function saltOf(config: ApplicationConfig, hasCommand: boolean, isInPod: boolean): string {
  const { id, listen, capture: isCaptured, upstream } = config;
  if (isInPod) return "";
  if (id !== "") return id;
  // Agents without an id may wrap commands in parallel. Each has its own hosts file, so the salt can be the pid.
  if (!isCaptured) return hasCommand ? String(process.pid) : listen;
  // Capture rules survive a crash, so the salt must be stable. Ports distinguish agents that have the same `listen`.
  const ownPorts = ownPortsOf(config);
  return [
    listen,
    ...(ownPorts.length > 0 ? ownPorts : upstream.map((one) => JSON.stringify(one))),
  ].join();
}

async function refusalsOf(
  placed: readonly PlacedUpstream[],
  takeOver: boolean,
  { salt, isCaptured }: UpstreamPlacementOptions,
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
        if (!isCaptured && !(await acceptsTcpConnections(splitHostPort(address))))
          refusals.set(
            address,
            `a firewall rule blocks ${address} (if an agent with --capture left it: nft delete table inet ${captureTableName(salt)})`,
          );
        await listener.stop();
      },
      ({ cause }: Error) =>
        refusals.set(
          address,
          reasons[errorCodeAndMessage(cause).code] ?? errorCodeAndMessage(cause).message,
        ),
    );
  }
  return refusals;
}

/**
 * Warns about upstream names that do not resolve to the agent.
 * @throws MeshError if an upstream name resolves to the application itself
 */
function reportUnresolved(
  unresolved: readonly PlacedUpstream[],
  { hosts }: UpstreamPlacementOptions,
  why: string,
  log: Log,
): void {
  const fixable = unresolved.filter(({ listen }) => IS_LINUX || listen !== undefined);
  const lines = [...namesByAddress(fixable.map((one) => ({ ...one, names: [one.host] })))].map(
    (entry) => entry.flat().join(" "),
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
