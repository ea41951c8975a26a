import { CONTROL_PLANE_NAME } from "../../../core/identity/trust.ts";
import { withoutPort } from "../../../core/model/host-port.ts";
import type { CertificateFacts } from "../../../ports/check-probe.ts";
import { formatDuration } from "../duration.ts";
import type { CheckFacts } from "./facts.ts";
import { type Found, onlyIf, type Rule } from "./rule.ts";

const DAY_MS = 86_400_000;

/** Two weeks: longer than most holidays, shorter than the margin of renewal tools. */
const EXPIRES_SOON_MS = 14 * DAY_MS;

function ofCertificate(
  isWrong: (certificate: CertificateFacts, facts: CheckFacts) => boolean,
  found: (certificate: CertificateFacts, facts: CheckFacts) => Omit<Found, "subject">,
): Rule["find"] {
  return (facts) => {
    const { certificate, address } = facts.target;
    if (certificate === undefined) return undefined;
    return onlyIf(isWrong(certificate, facts), () => ({
      subject: `certificate of ${address}`,
      ...found(certificate, facts),
    }));
  };
}

const day = (ms: number): string => new Date(ms).toISOString().slice(0, 16).replace("T", " ");

/** Operators issue and install certificates with tools of their own; Weir only has to load them. */
const RENEW =
  "systemctl reload weir-server    # or kill -HUP its process, after replacing the files of --tls-cert and --tls-key; no restart is needed";

const COMPARE_CLOCKS =
  "date -u    # here and on the replica, which renews its certificate by itself: most likely one of the two clocks is wrong";

export const CERTIFICATE_RULES: readonly Rule[] = [
  {
    id: "certificate-expired",
    severity: "error",
    title: "The control plane's certificate has expired",
    why: "Agents and clients that verify it cannot reconnect once their connection breaks.",
    find: ofCertificate(
      ({ validUntilMs }, { wallMs }) => validUntilMs <= wallMs,
      ({ subject, validUntilMs, names }, { wallMs }) => ({
        what: `The certificate of ${subject} expired ${formatDuration(wallMs - validUntilMs)} ago, at ${day(validUntilMs)} UTC.`,
        fix: names.includes(CONTROL_PLANE_NAME) ? COMPARE_CLOCKS : RENEW,
      }),
    ),
  },
  {
    id: "certificate-expires-soon",
    severity: "warning",
    title: "The control plane's certificate expires within 14 days",
    why: "From then on, agents and clients that verify it cannot reconnect.",
    find: ofCertificate(
      // A replica renews the certificate of the cluster's CA itself; an alarm says when it cannot.
      ({ validUntilMs, names }, { wallMs }) =>
        !names.includes(CONTROL_PLANE_NAME) &&
        validUntilMs > wallMs &&
        validUntilMs - wallMs < EXPIRES_SOON_MS,
      ({ subject, validUntilMs }, { wallMs }) => ({
        what: `The certificate of ${subject} expires in ${formatDuration(validUntilMs - wallMs)}, at ${day(validUntilMs)} UTC.`,
        fix: RENEW,
      }),
    ),
  },
  {
    id: "certificate-not-yet-valid",
    severity: "error",
    title: "The control plane's certificate is not valid yet",
    why: "Clients that verify it refuse to connect; most often a clock is wrong.",
    find: ofCertificate(
      ({ validFromMs }, { wallMs }) => validFromMs > wallMs,
      ({ subject, validFromMs }, { wallMs }) => ({
        what: `The certificate of ${subject} is valid from ${day(validFromMs)} UTC; this machine's clock says ${day(wallMs)}.`,
        fix: "timedatectl set-ntp true    # if this clock is wrong; else install a certificate that is valid",
      }),
    ),
  },
  {
    id: "certificate-wrong-host",
    severity: "error",
    title: "The control plane's certificate is for another host",
    why: "Clients refuse it, because otherwise any server with a certificate could impersonate the control plane.",
    find: ofCertificate(
      ({ hostProblem }) => hostProblem !== "",
      ({ names }, { target }) => ({
        what: `The certificate is for ${names === "" ? "no host at all" : names}, not for ${withoutPort(target.address)}.`,
        fix: `weir check --server NAME:PORT    # use a name from the certificate; or issue one with subjectAltName ${withoutPort(target.address)}`,
      }),
    ),
  },
  {
    id: "certificate-unknown-ca",
    severity: "error",
    title: "The control plane's certificate is signed by an unknown CA",
    why: "Clients cannot tell the control plane from an impostor, and refuse to connect.",
    find: ofCertificate(
      ({ trustProblem }) => trustProblem !== "",
      ({ issuer, trustProblem }, { target }) => ({
        what: `The issuer of the certificate (${issuer}) is not trusted here: ${trustProblem}.`,
        fix: `weir check --server ${target.address} --ca ca.pem    # the file with the CA's certificate; agents need the same`,
      }),
    ),
  },
];
