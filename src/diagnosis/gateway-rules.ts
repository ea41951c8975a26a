import { isOverdue } from "../core/model/gateway-report.ts";
import { day } from "./certificate-rules.ts";
import type { GatewayCertificateFacts } from "./facts.ts";
import { type Found, type Rule, sentence } from "./rule.ts";

const DAY_MS = 86_400_000;

/** Longer than a first order takes. */
const MISSING_FOR_MS = 300_000;

const isOrdered = ({ name }: GatewayCertificateFacts): boolean => name.startsWith("acme:");

/** @param expiresAtMs 0 for a certificate that is missing */
export function endOf(expiresAtMs: number, wallMs: number): string {
  if (expiresAtMs === 0) return "The certificate is missing or unusable.";
  return `The certificate ${expiresAtMs > wallMs ? "expires" : "expired"} at ${day(expiresAtMs)} UTC.`;
}

/** One finding for all gateways of a name, of the one that is worst off. */
function worstOf(all: readonly GatewayCertificateFacts[], wallMs: number): Found[] {
  const sorted = all.toSorted(
    (a, b) => a.expiresAtMs - b.expiresAtMs || b.problem.length - a.problem.length,
  );
  const bySubject = Map.groupBy(sorted, ({ name, gateway }) => `${name} of gateway ${gateway}`);
  return [...bySubject].flatMap(([subject, [one]]) => {
    if (one === undefined) return [];
    const { expiresAtMs, problem } = one;
    const state = endOf(expiresAtMs, wallMs);
    return {
      subject,
      what: problem === "" ? state : `${state} ${sentence(problem)}`,
      fix: isOrdered(one)
        ? "kill -HUP PID    # makes a gateway order the certificate again immediately. The host name must point to the gateways, and port 80 must be reachable"
        : "certbot renew    # or replace the certificate and key files with another tool. The gateway reloads the files automatically",
    };
  });
}

export const GATEWAY_RULES: readonly Rule[] = [
  {
    id: "gateway-certificate-expires",
    severity: "warning",
    title: "A gateway's certificate expires within 14 days, or has expired",
    why: "Clients reject an expired certificate, so all HTTPS requests to the site fail.",
    alarm: { forMs: 0, limit: 14, limitName: "days" },
    find: ({ gatewayCertificates = [], wallMs }, days) =>
      worstOf(
        gatewayCertificates
          .filter(({ expiresAtMs }) => expiresAtMs !== 0 && expiresAtMs - wallMs < days * DAY_MS)
          // Some authorities issue certificates for six days.
          .filter((one) => !isOrdered(one) || isOverdue(one, wallMs)),
        wallMs,
      ),
  },
  {
    id: "gateway-certificate-unusable",
    severity: "error",
    title: "A gateway's certificate has expired, cannot be read, or was not issued",
    why: "Clients cannot reach the site over HTTPS.",
    alarm: { forMs: MISSING_FOR_MS },
    find: ({ gatewayCertificates = [], wallMs }) =>
      worstOf(
        gatewayCertificates.filter(({ expiresAtMs }) => expiresAtMs <= wallMs),
        wallMs,
      ),
  },
];
