import type { PeerContact } from "../../../registry/contact.ts";
import type { AdminRequest } from "../../../shared/http/admin-http.ts";
import { mergeTapBatches } from "../../../telemetry/core/tap/merge-batches.ts";
import type { TapBatch, TapQuery } from "../../../telemetry/core/tap/tap.ts";
import type { AdminViews } from "../admin/admin-views.ts";
import type { TopicPeers } from "../topic.ts";
import { tapCodec as codec } from "./io/tap-codec.ts";
import { tapService } from "./io/tap-server.ts";
import { type OwnAgentsOptions, pollOwnAgents } from "./own-agents.ts";
import { type TapAccessOptions, tapAccess } from "./tap-access.ts";
import { type CallerSources, tapPage } from "./tap-page.ts";
import { TapPeerRelay } from "./tap-peer-relay.ts";

export interface TapParts extends TapAccessOptions, OwnAgentsOptions {
  readonly admin: AdminViews;
  readonly statusReports: CallerSources["statusReports"];
  readonly contact: PeerContact;
  readonly cluster: TopicPeers | undefined;
}

export const taps = {
  open(parts: TapParts) {
    const { cluster, admin } = parts;
    const members = () => admin.cluster()?.members ?? [];
    const others = cluster && new TapPeerRelay({ ...parts, ...cluster, codec, members });
    const pollHere = (query: TapQuery): Promise<TapBatch> => pollOwnAgents(parts, query);
    const api = tapAccess(parts, async (query) => {
      const [own, theirs = []] = await Promise.all([pollHere(query), others?.poll(query)]);
      return mergeTapBatches([own, ...theirs]);
    });
    const stop = others?.serve(pollHere);
    const pages = { "/tap": (request: AdminRequest) => tapPage(api, parts, request) };
    return { api, grpc: () => [tapService(api)], pages, stop: () => stop?.() };
  },
};
