import type { Rule } from "./rule.ts";

const DAY_MS = 86_400_000;

function left(ms: number): string {
  if (ms <= 0) return "has expired";
  const days = Math.floor(ms / DAY_MS);
  return `expires in ${days < 2 ? `${Math.ceil(ms / 3_600_000)} h` : `${days} days`}`;
}

/** The credentials of an initialised cluster. */
export const IDENTITY_RULES: readonly Rule[] = [
  {
    id: "ca-expires-soon",
    severity: "error",
    title: "The root of the cluster's CA expires soon, or has expired",
    why: "Every certificate ends with it, and so does every request between services.",
    alarm: { forMs: 0, limit: 60, limitName: "days" },
    find: ({ ca, wallMs }, days) => {
      if (ca === undefined || ca.rootExpiresAtMs - wallMs >= days * DAY_MS) return [];
      const fix = `weir ca rotate${ca.isOwnRoot ? " --ca-cert FILE --ca-key FILE" : ""}`;
      return [{ subject: "root", what: `It ${left(ca.rootExpiresAtMs - wallMs)}.`, fix }];
    },
  },
  {
    id: "token-expires-soon",
    severity: "warning",
    title: "A bearer token that was made to last expires soon, or has expired",
    why: "Its client, such as Prometheus, is refused from then on.",
    alarm: { forMs: 0, limit: 7, limitName: "days" },
    find: ({ ca, wallMs }, days) =>
      (ca?.bearerTokens ?? [])
        .filter(
          ({ expiresAtMs, lifeMs }) =>
            lifeMs > days * DAY_MS && expiresAtMs - wallMs < days * DAY_MS,
        )
        .map(({ id, name, expiresAtMs }) => ({
          subject: `token ${id}`,
          what: `The token of ${name} ${left(expiresAtMs - wallMs)}.`,
          fix: `weir token delete ${id}    # after giving its client one of weir token create --bearer`,
        })),
  },
  {
    id: "certificate-not-renewed",
    severity: "error",
    title: "An agent or a replica cannot renew or save its certificate",
    why: "Half of a certificate's life is left at the first attempt; after that it can neither call nor be called.",
    alarm: { forMs: 60_000, isOwn: true },
    find: ({ ca }) =>
      (ca?.unrenewed ?? []).map(({ name: subject, problem }) => ({
        subject,
        what: `It says: ${problem}.`,
        fix: "weir ca status    # and read its log",
      })),
  },
];
