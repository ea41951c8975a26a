import { formatUtcMinute } from "../../../diagnosis/certificate-rules.ts";
import type { CertificateFacts } from "../../../diagnosis/check-probe.ts";
import { type RuleViolation, violationIf } from "../../../diagnosis/rule.ts";
import { withoutPort } from "../../../shared/core/host-port.ts";
import type { CheckFacts, CheckRule } from "./facts.ts";

function ofCertificate(
  isWrong: (certificate: CertificateFacts, facts: CheckFacts) => boolean,
  found: (certificate: CertificateFacts, facts: CheckFacts) => Omit<RuleViolation, "subject">,
): CheckRule["find"] {
  return (facts) => {
    const { certificate, address } = facts.target;
    if (certificate === undefined) return undefined;
    return violationIf(isWrong(certificate, facts), () => ({
      subject: `certificate of ${address}`,
      ...found(certificate, facts),
    }));
  };
}

export const CERTIFICATE_RULES: readonly CheckRule[] = [
  {
    id: "certificate-not-yet-valid",
    severity: "error",
    title: "The control plane's certificate is not valid yet",
    why: "Clients reject a certificate that is not valid yet. The usual cause is a wrong clock.",
    find: ofCertificate(
      ({ validFromMs }, { wallMs }) => validFromMs > wallMs,
      ({ subject, validFromMs }, { wallMs }) => ({
        what: `The certificate of ${subject} is valid from ${formatUtcMinute(validFromMs)} UTC, but this machine's clock shows ${formatUtcMinute(wallMs)}.`,
        fix: "timedatectl set-ntp true    # if this machine's clock is wrong. Otherwise install a certificate that is already valid",
      }),
    ),
  },
  {
    id: "certificate-wrong-host",
    severity: "error",
    title: "The control plane's certificate is for another host",
    why: "Clients reject a certificate for a different host, because otherwise any server with a certificate could impersonate the control plane.",
    find: ofCertificate(
      ({ hostProblem }) => hostProblem !== "",
      ({ names }, { target }) => ({
        what: `The certificate is for ${names === "" ? "no host at all" : names}, not for ${withoutPort(target.address)}.`,
        fix: `weir check --server NAME:PORT    # use a name from the certificate, or issue a certificate with subjectAltName ${withoutPort(target.address)}`,
      }),
    ),
  },
  {
    id: "certificate-unknown-ca",
    severity: "error",
    title: "The control plane's certificate is signed by an unknown CA",
    why: "Clients cannot verify the control plane's identity, so they refuse to connect.",
    find: ofCertificate(
      ({ trustProblem }) => trustProblem !== "",
      ({ issuer, trustProblem }, { target }) => ({
        what: `The issuer of the certificate (${issuer}) is not trusted here: ${trustProblem}.`,
        fix: `weir check --server ${target.address} --ca ca.pem    # ca.pem contains the CA's certificate. Agents need the same file`,
      }),
    ),
  },
];
