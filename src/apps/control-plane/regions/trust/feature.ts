import type { ServerHostState } from "../../../../api/server-host.ts";
import type { RegionView } from "../../../../gen/weir/v1/region.ts";
import { MeshError } from "../../../../shared/core/mesh-error.ts";
import type { Log } from "../../../../shared/log/log.ts";
import type { CleanupStack } from "../../../../shared/process/cleanup-stack.ts";
import { systemClock } from "../../../../shared/timing/system-clock.ts";
import type { ClusterCa } from "../../identity/io/cluster-ca.ts";
import type { Guard } from "../../rights/guard.ts";
import type { TopicPeers } from "../../topic.ts";
import { importFiles } from "../io/import-files.ts";
import { regionService } from "../io/region-server.ts";
import { type OverviewParts, ownStateOf, regionOverview } from "../region-overview.ts";
import { regionPages, regionReads } from "../region-reads.ts";
import type { Regions } from "../regions.ts";
import { AddressLearner } from "./address-learner.ts";
import { GrpcRegionLink } from "./io/grpc-region-link.ts";
import { RegionJoining } from "./io/joining.ts";
import { fetchRegionRoots } from "./io/link-connection.ts";
import { type LinkServerOptions, regionLinkService } from "./io/link-server.ts";
import { currentAddressesOf, placeOf } from "./io/own-addresses.ts";
import type { LinkParts } from "./io/trust-poller.ts";
import { RegionContacts } from "./region-contacts.ts";
import { TrustExchange } from "./trust-exchange.ts";
import { RegionTrustStore, type RegionTrustStoreOptions } from "./trust-store.ts";

export interface RegionTrustParts extends Omit<RegionTrustStoreOptions, "ca">, OverviewParts {
  readonly ca?: ClusterCa | undefined;
  readonly guard: Guard;
  readonly host: ServerHostState;
}

export interface RegionTrustContext {
  readonly config: { readonly replicaId: string; readonly stateDir?: string | undefined };
  readonly peers?: TopicPeers | undefined;
  readonly log: Log;
  readonly background: CleanupStack;
  readonly plane: {
    readonly regions: Regions;
    readonly features: {
      readonly open: { readonly regionTrust: { readonly link: LinkParts | undefined } };
    };
  };
}

const UNSECURED =
  "only secured clusters can connect to other regions, and this replica has no certificate authority; run `weir init --state-dir FOLDER` for one replica and restart it, and start the others with a token in WEIR_JOIN";

/** Joins other regions, keeps their trust data current, and authenticates the calls between control planes. */
export const regionTrust = {
  open(parts: RegionTrustParts) {
    const link = linkPartsOf(parts);
    const secured: LinkServerOptions["secured"] = () => {
      if (link === undefined) throw new MeshError("INVALID_ARGUMENT", UNSECURED);
      return link;
    };
    const options = { ...parts, secured };
    const overview = (): RegionView[] => regionOverview(parts, link);
    const reads = regionReads(parts.guard, parts.regions.imports, overview);
    return {
      api: reads,
      overview,
      pages: regionPages(reads),
      link,
      grpc: () => [regionService(options, reads), regionLinkService(options)],
    };
  },
  async run({
    config: { replicaId, stateDir },
    peers,
    log,
    background,
    plane,
  }: RegionTrustContext) {
    const parts = plane.features.open.regionTrust.link;
    if (parts === undefined || stateDir === undefined) return {};
    const link = new GrpcRegionLink(parts);
    background.defer(link.start());
    if (peers !== undefined)
      background.defer(
        parts.contacts.share(replicaId, peers, (name) => ownStateOf(name, plane.regions, parts)),
      );
    background.defer(plane.regions.start({ link, store: importFiles(stateDir, systemClock, log) }));
    return {};
  },
};

function linkPartsOf({
  ca,
  resources,
  clock,
  host,
}: RegionTrustParts): ReturnType<LinkServerOptions["secured"]> | undefined {
  if (ca === undefined) return undefined;
  const store = new RegionTrustStore({ ca, resources, clock });
  const contacts = new RegionContacts(clock);
  const learner = new AddressLearner(store, clock, fetchRegionRoots);
  const listenAddress = (): string =>
    host.listeners().find(({ name }) => name === "grpc")?.address ?? "";
  const soleAddress = (): string | undefined => (store.isStandalone ? listenAddress() : undefined);
  const place = (): string[] => placeOf(ca.advertisedAddresses, soleAddress());
  const currentAddresses = (atJoin: readonly string[]): string[] =>
    currentAddressesOf(ca.advertisedAddresses, atJoin, soleAddress());
  const shared = { store, contacts, learner, clock };
  const link = { ...shared, exchange: new TrustExchange({ ...shared, currentAddresses, place }) };
  return { ...link, joining: new RegionJoining(link, listenAddress) };
}
