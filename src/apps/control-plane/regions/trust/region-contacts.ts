import { z } from "zod";
import { truncateText } from "../../../../shared/core/text.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import { repeatEvery } from "../../../../shared/timing/repeat.ts";
import type { JoinedRegion } from "../../identity/core/authority.ts";
import { BroadcastTopic, type TopicPeers } from "../../topic.ts";
import { type Claimant, type ClaimVerdict, canOppose, LinkClaims } from "../core/link-claims.ts";
import {
  type LinkFacts,
  type RegionState,
  SILENT_AFTER_MS,
  type Standing,
} from "../core/region-state.ts";

const SHARE_MS = 2_000;

const linkReport = z.object({
  id: z.string(),
  /** See `endsOf`. */
  ends: z.string(),
  state: z.string(),
  detail: z.string(),
  /** Whether the link's holder has made contact since the previous report. */
  hasSeenHolder: z.boolean(),
  isContested: z.boolean(),
  standing: z.enum(["accepted", "contested", "waiting", "rejected"]).optional(),
});

const schema = z.object({
  heard: z.array(z.string()),
  replicaId: z.string(),
  links: z.array(linkReport),
});

type LinkReport = z.infer<typeof linkReport>;

interface Contact {
  readonly name: string;
  readonly ends: string;
  readonly knownAtMs: number;
  readonly claims: LinkClaims;
  /** The other replicas' last reports, by replica id. */
  readonly reports: Map<string, LinkReport & { readonly atMs: number }>;
  heardAtMs?: number;
  hasSeenHolder?: boolean;
  told?: { readonly standing: Standing; readonly atMs: number };
  /** The last failure at this replica since its last successful exchange. */
  problem?: string | undefined;
}

/** What is known about a link applies only while the same two clusters hold its ends. */
export function endsOf({ ownIncarnation = "", incarnation = "" }: JoinedRegion): string {
  return `${ownIncarnation}.${incarnation}`;
}

/** The outcomes of trust exchanges at all replicas, by link id. */
export class RegionContacts {
  readonly #clock: Clock;
  readonly #unshared = new Set<string>();
  #contacts = new Map<string, Contact>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Exchanges reports with the other replicas, because a region may call only one replica, or be cut off from only one.
   * @param stateOf returns this replica's own state of a region
   * @returns a stop function
   */
  share(replicaId: string, peers: TopicPeers, stateOf: (name: string) => RegionState): () => void {
    const topic = new BroadcastTopic("regions", schema, { replicaId, peers });
    const unsubscribe = topic.subscribe(({ heard, replicaId: sender, links }) => {
      for (const id of heard) this.#note(id, { heardAtMs: this.#clock.nowMs() });
      if (sender !== replicaId) for (const report of links) this.#record(sender, report);
    });
    const stop = repeatEvery(this.#clock, SHARE_MS, () => {
      const links = Array.from(
        this.#contacts,
        ([id, contact]): LinkReport => ({
          id,
          ends: contact.ends,
          ...stateOf(contact.name),
          ...this.#ownFindings(id),
          hasSeenHolder: contact.hasSeenHolder === true,
        }),
      );
      if (links.length > 0) topic.publish({ heard: [...this.#unshared], replicaId, links });
      this.#unshared.clear();
      for (const contact of this.#contacts.values()) contact.hasSeenHolder = false;
    });
    return () => {
      stop();
      unsubscribe();
    };
  }

  of(id: string): Omit<LinkFacts, "trust"> {
    const { heardAtMs, knownAtMs, problem } = this.#contacts.get(id) ?? {};
    const ageOf = (atMs: number | undefined): number | undefined =>
      atMs === undefined ? undefined : Math.round(this.#clock.nowMs() - atMs);
    const findings = [this.#ownFindings(id), ...this.reportsOf(id).values()];
    return {
      heardMs: ageOf(heardAtMs),
      knownMs: ageOf(knownAtMs),
      problem,
      standing: findings.find(({ standing }) => standing !== undefined)?.standing,
      isContested: findings.some(({ isContested }) => isContested),
    };
  }

  /** Returns the recent reports of the other replicas, by replica id. */
  reportsOf(id: string): ReadonlyMap<string, LinkReport> {
    const reports: Contact["reports"] = this.#contacts.get(id)?.reports ?? new Map();
    for (const [replicaId, { atMs }] of reports)
      if (!this.#isRecent(atMs)) reports.delete(replicaId);
    return reports;
  }

  /** Records the claim of an authenticated cluster to be the region. */
  judge(region: JoinedRegion, claimant: Claimant): ClaimVerdict {
    const contact = this.#contactFor(region);
    this.#contacts.set(region.id, contact);
    const verdict = contact.claims.judge(region, claimant, this.#clock.nowMs());
    if (verdict === "holder" && canOppose(claimant)) contact.hasSeenHolder = true;
    return verdict;
  }

  told(id: string, standing: Standing): void {
    this.#note(id, { told: { standing, atMs: this.#clock.nowMs() } });
  }

  heard(id: string): void {
    this.#note(id, { heardAtMs: this.#clock.nowMs(), problem: undefined });
    this.#unshared.add(id);
  }

  failed(id: string, problem: string): void {
    this.#note(id, { problem: truncateText(problem, 400) });
  }

  /** Sets the links whose outcomes are recorded. */
  track(regions: readonly JoinedRegion[]): void {
    this.#contacts = new Map(regions.map((one) => [one.id, this.#contactFor(one)]));
    for (const id of this.#unshared) if (!this.#contacts.has(id)) this.#unshared.delete(id);
  }

  #contactFor(region: JoinedRegion): Contact {
    const [known, ends] = [this.#contacts.get(region.id), endsOf(region)];
    if (known?.ends === ends) return known;
    const knownAtMs = this.#clock.nowMs();
    return { name: region.name, ends, knownAtMs, claims: new LinkClaims(), reports: new Map() };
  }

  #ownFindings(id: string): Pick<LinkReport, "standing" | "isContested"> {
    const { told, claims } = this.#contacts.get(id) ?? {};
    return {
      standing: told && this.#isRecent(told.atMs) ? told.standing : undefined,
      isContested: claims?.isContested(this.#clock.nowMs()) === true,
    };
  }

  #record(replicaId: string, report: LinkReport): void {
    const [contact, atMs] = [this.#contacts.get(report.id), this.#clock.nowMs()];
    if (contact?.ends !== report.ends) return;
    contact.reports.set(replicaId, { ...report, atMs });
    if (report.hasSeenHolder) contact.claims.holderSeen(atMs);
  }

  #isRecent(atMs: number): boolean {
    return this.#clock.nowMs() - atMs < SILENT_AFTER_MS;
  }

  #note(id: string, news: Partial<Contact>): void {
    const contact = this.#contacts.get(id);
    if (contact !== undefined) Object.assign(contact, news);
  }
}
