import type { DiagnosisRule } from "./rule.ts";

const DAY_MS = 86_400_000;

function left(ms: number): string {
  if (ms <= 0) return "has expired";
  const days = Math.floor(ms / DAY_MS);
  return `expires in ${days < 2 ? `${Math.ceil(ms / 3_600_000)} h` : `${days} days`}`;
}

export const IDENTITY_RULES: readonly DiagnosisRule[] = [
  {
    id: "ca-expires-soon",
    severity: "error",
    title: "The cluster's root CA certificate expires soon or has expired",
    why: "When the root certificate expires, all certificates in the mesh become invalid and requests between services fail.",
    alarm: { forMs: 0, limit: 60, limitName: "days" },
    find: ({ ca, wallMs }, days) => {
      if (ca === undefined || ca.rootExpiresAtMs - wallMs >= days * DAY_MS) return [];
      const fix = `weir ca rotate${ca.isOwnRoot ? " --ca-cert FILE --ca-key FILE" : ""}`;
      return [
        {
          subject: "root",
          what: `The root certificate ${left(ca.rootExpiresAtMs - wallMs)}.`,
          fix,
        },
      ];
    },
  },
  {
    id: "token-expires-soon",
    severity: "warning",
    title: "A long-lived bearer token expires soon or has expired",
    why: "After the token expires, the control plane rejects the client that uses it, such as Prometheus.",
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
          fix: `weir token delete ${id}    # first give the client a new token from weir token create --bearer`,
        })),
  },
  {
    id: "certificate-not-renewed",
    severity: "error",
    title: "An agent or a replica cannot renew or save its certificate",
    why: "Renewal starts halfway through a certificate's lifetime. If the certificate expires, its owner can neither send nor receive requests.",
    alarm: { forMs: 60_000, isOwn: true },
    find: ({ ca }) =>
      (ca?.unrenewed ?? []).map(({ name: subject, problem }) => ({
        subject,
        what: `Certificate renewal reported an error: ${problem}.`,
        fix: "weir ca status    # also read the log of the affected agent or replica",
      })),
  },
];
