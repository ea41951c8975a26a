/** The defects of NATS server releases that affect Weir. docs/reference/nats-versions.md lists the same facts. */

/** The oldest release without a known defect. A test checks that Weir does not ship an older one. */
export const RECOMMENDED_NATS_VERSION = "2.15.3";

interface NatsDefect {
  /** The first affected release. By default, all releases before the fix are affected. */
  readonly since?: string;
  readonly fixedIn: string;
  readonly effect: string;
}

/** Ordered by severity, starting with data loss. */
export const NATS_DEFECTS: readonly NatsDefect[] = [
  {
    fixedIn: "2.10.23",
    effect: "A crash can lose acknowledged writes, because Raft logs are not synced to disk.",
  },
  {
    fixedIn: "2.12.0",
    effect:
      "A server with an empty disk can help elect a stale leader, which loses acknowledged writes.",
  },
  { fixedIn: "2.12.3", effect: "Adding or removing a server can create two quorums." },
  {
    since: "2.10.23",
    fixedIn: "2.11.0",
    effect: "A start-up race can keep a server out of JetStream until its next restart.",
  },
  {
    fixedIn: RECOMMENDED_NATS_VERSION,
    effect: "A client can stay connected after its pinned certificate is revoked.",
  },
  {
    fixedIn: RECOMMENDED_NATS_VERSION,
    effect: "A route that is configured by host name can stay disconnected.",
  },
];

/** Compares versions such as `2.10.27`. A pre-release is older than its release. */
export function isOlderNats(version: string, release: string): boolean {
  const [numbers = ""] = version.split(/[-+]/);
  const order = numbers.localeCompare(release, "en", { numeric: true });
  return order < 0 || (order === 0 && version.startsWith(`${numbers}-`));
}

/** One sentence for each known defect of a release. */
export function natsDefectsOf(version: string): string[] {
  return NATS_DEFECTS.filter(
    ({ since = "0", fixedIn }) => !isOlderNats(version, since) && isOlderNats(version, fixedIn),
  ).map(({ effect }) => effect);
}
