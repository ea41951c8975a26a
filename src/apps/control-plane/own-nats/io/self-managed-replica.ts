import { setMaxListeners } from "node:events";
import { publicKeyOf } from "../../../../identity/tls/keys.ts";
import type { RedundancyStatus } from "../../../../replication/cluster-status.ts";
import { MeshError } from "../../../../shared/core/mesh-error.ts";
import { systemNetwork } from "../../../../shared/network/local-network.ts";
import type { CleanupStack } from "../../../../shared/process/cleanup-stack.ts";
import { repeatEvery } from "../../../../shared/timing/repeat.ts";
import type { OwnNatsState } from "../../identity/core/authority.ts";
import { natsReplicas } from "../../identity/core/nats-members.ts";
import type { PeerReport } from "../core/peer-report.ts";
import { assessRedundancy } from "../core/redundancy.ts";
import { OwnAddress } from "./own-address.ts";
import { type OwnNatsOptions, OwnNatsServer } from "./own-nats-server.ts";
import { ExclusionRecord } from "./peers/exclusion-record.ts";
import { PeerChecks } from "./peers/peer-checks.ts";
import { grpcPeerTransport, probePort } from "./peers/peer-client.ts";
import type { SignedMessage } from "./peers/peer-messages.ts";
import { PeerProtocol } from "./peers/peer-protocol.ts";
import { PeriodicJobRunner } from "./periodic-job-runner.ts";

const CHECK_EVERY_MS = 2_000;

/** Each check costs a TLS handshake, so a healthy cluster is checked less often. */
const HEALTHY_CHECK_EVERY_MS = 10_000;

export interface OwnNatsReplicaOptions extends Omit<OwnNatsOptions, "address" | "isExcluded"> {
  readonly stateDir: string;
  readonly configured: string | undefined;
}

export interface OwnNatsReplica {
  readonly access: OwnNatsServer["access"];
  /** The advertised address, which can change while the replica runs. */
  readonly address: () => string;
  readonly isRevoked: (replicaId: string) => boolean;
  readonly redundancy: (alive: readonly { id: string; address: string }[]) => RedundancyStatus;
  readonly respond: (request: SignedMessage) => Promise<SignedMessage>;
}

/** Checks the peers, starts the NATS server, and keeps both running until `cleanup` closes. @throws MeshError */
export async function startSelfManaged(
  options: OwnNatsReplicaOptions,
  cleanup: CleanupStack,
): Promise<OwnNatsReplica> {
  const {
    ca: { shared },
    clock,
    credentialsFor,
  } = options;
  const { exclusion, protocol, checks, address } = await meetPeers(options, cleanup);
  const server = new OwnNatsServer(
    { ...options, address, isExcluded: () => exclusion.isExcluded },
    await credentialsFor(shared.key, address.current),
  );
  cleanup.defer(() => server.stop());
  await server.start(cleanup.signal);
  cleanup.signal?.throwIfAborted();
  const jobs = new PeriodicJobRunner<"peers" | "address">(
    "the check of this replica's address",
    options,
  );
  const checkPeers = (): void => jobs.run("peers", () => checks.checkAll());
  cleanup.defer(repeatEvery(clock, HEALTHY_CHECK_EVERY_MS, checkPeers));
  cleanup.defer(
    repeatEvery(clock, CHECK_EVERY_MS, () => {
      jobs.run("address", () => address.refresh());
      const isComplete = server.groups?.every(({ size, current }) => current.length === size);
      if (!isComplete || !checks.areAllHealthy) checkPeers();
    }),
  );
  const report = (): PeerReport => ({
    ...server.status,
    unreachable: checks.unreachable,
    wallMs: clock.wallMs(),
  });
  return {
    access: server.access,
    address: () => address.current,
    // Every replica must join through the CA, so a replica that the CA does not list was revoked.
    isRevoked: (id) => !shared.current.authority.replicas.some((one) => one.replicaId === id),
    respond: (request) => protocol.respond(request, report),
    redundancy(alive) {
      const { authority } = shared.current;
      const { founder, hasMoved } = authority.nats as OwnNatsState;
      const { holder = "" } = authority.replicas.find((one) => shared.isOwn(one)) ?? {};
      const reports = checks.reports.set(holder, { ...report(), clockOffsetMs: 0 });
      const { groups, problem } = server;
      return assessRedundancy({
        natsMembers: natsReplicas(authority),
        aliveIds: alive.map(({ id }) => id),
        announced: new Map(alive.map((one) => [one.id, one.address])),
        reports,
        founder,
        hasMoved,
        groups,
        problem,
      });
    },
  };
}

interface Peers {
  readonly exclusion: ExclusionRecord;
  readonly protocol: PeerProtocol;
  readonly checks: PeerChecks;
  readonly address: OwnAddress;
}

/** Checks the peers once before NATS starts, so that revoked replicas cannot form a quorum even briefly. */
async function meetPeers(options: OwnNatsReplicaOptions, cleanup: CleanupStack): Promise<Peers> {
  const {
    ca: { shared },
    replicaId,
    stateDir,
    log,
  } = options;
  const stopped = new AbortController();
  const exclusion = new ExclusionRecord(shared, stateDir, log);
  cleanup.defer(exclusion.follow());
  cleanup.defer(() => stopped.abort());
  // Lift the listener limit, because probing each port of each peer adds an abort listener.
  setMaxListeners(0, stopped.signal);
  const send = grpcPeerTransport(stopped.signal);
  const protocol = new PeerProtocol({ replicaId, shared, send, onExcluded: exclusion.exclude });
  const peers = () => natsReplicas(shared.current.authority).filter((one) => !shared.isOwn(one));
  const stored = () =>
    shared.signed.authority.replicas.find((one) => shared.isOwn(one))?.nats?.address ?? "";
  const checks = new PeerChecks({
    clock: options.clock,
    peers,
    protocol,
    probe: (port) => probePort(port, stopped.signal),
    log,
  });
  await cleanup.waitFor(checks.checkAll());
  await cleanup.waitFor(refuseCopy(protocol, stored(), options));
  if (shared.whyRevoked !== "")
    throw new MeshError("PERMISSION_DENIED", shared.whyRevoked, { isPermanent: true });
  const address = new OwnAddress({
    ...options,
    stored,
    peers: () => peers().map(({ nats }) => nats.address),
    verify: (candidate) => checks.verifyAddress(candidate),
    network: systemNetwork,
  });
  return { exclusion, protocol, checks, address };
}

/**
 * Throws if the state directory is a copy of a running replica's. The copy has the same ID, and would force the
 * original to exit.
 */
async function refuseCopy(
  protocol: PeerProtocol,
  stored: string,
  { ca, replicaId, stateDir }: OwnNatsReplicaOptions,
): Promise<void> {
  const { sender } = (await protocol.check(stored).catch(() => undefined)) ?? {};
  if (sender?.replicaId !== replicaId || sender.publicKey !== publicKeyOf(ca.shared.key)) return;
  const message = `${stateDir} is a copy of the replica ${replicaId}, which is running at ${stored}; to add this machine, empty the directory, and start with WEIR_JOIN set to a token from \`weir token create --role replica\``;
  throw new MeshError("INVALID_ARGUMENT", message, { isPermanent: true });
}
