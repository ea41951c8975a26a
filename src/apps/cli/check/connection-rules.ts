import type { CertificateFacts, PortProbeResult } from "../../../diagnosis/check-probe.ts";
import { type RuleViolation, violationIf, weirCommand } from "../../../diagnosis/rule.ts";
import { formatDuration } from "../../../shared/core/duration-text.ts";
import { portOf, withoutPort } from "../../../shared/core/host-port.ts";
import type { MeshErrorCode } from "../../../shared/core/mesh-error.ts";
import { DEFAULT_SERVER } from "../connection.ts";
import type { CheckFacts, CheckRule, ConnectionFacts } from "./facts.ts";

/** Certificates tolerate a clock offset of 2 s. At an offset of 30 s, timestamps in logs contradict each other. */
const CLOCK_WARNING_MS = 2_000;
const CLOCK_ERROR_MS = 30_000;

/** The probe results that mean no connection was established. */
const UNREACHABLE: readonly PortProbeResult["kind"][] = [
  "closed",
  "no-host",
  "unroutable",
  "timeout",
];

const EXPLAINED_CODES: readonly MeshErrorCode[] = [
  "UNIMPLEMENTED",
  "UNAUTHENTICATED",
  "PERMISSION_DENIED",
  "INVALID_ARGUMENT",
];

function whenFailed(
  find: (target: ConnectionFacts, facts: CheckFacts) => RuleViolation[],
): CheckRule["find"] {
  return (facts) => (facts.target.failure === undefined ? [] : find(facts.target, facts));
}

function whenCode(
  code: MeshErrorCode,
  isMeant: (target: ConnectionFacts) => boolean,
  found: (target: ConnectionFacts, facts: CheckFacts) => Omit<RuleViolation, "subject">,
): CheckRule["find"] {
  return whenFailed((target, facts) =>
    violationIf(target.failure?.code === code && isMeant(target), () => ({
      subject: target.address,
      ...found(target, facts),
    })),
  );
}

function portIs(target: ConnectionFacts, ...kinds: readonly PortProbeResult["kind"][]): boolean {
  return target.port !== undefined && kinds.includes(target.port.kind);
}

export const CONNECTION_RULES: readonly CheckRule[] = [
  {
    id: "control-plane-unreachable",
    severity: "error",
    title: "The control plane is unreachable",
    why: "Agents keep using their last known endpoints, but no instance can register, drain or deregister. A restarted agent may have no endpoints.",
    find: whenFailed((target) =>
      violationIf(portIs(target, ...UNREACHABLE), () => ({
        subject: target.address,
        what: `No control plane can be reached at ${target.address}: ${target.port?.detail}.`,
        fix: reachFix(target),
      })),
    ),
  },
  {
    id: "control-plane-not-grpc",
    severity: "error",
    title: "The control plane address is not a gRPC port",
    why: "Commands, agents and clients need the gRPC port (7400 by default). The admin port (7401) serves only HTTP pages.",
    find: whenFailed((target) =>
      violationIf(portIs(target, "http1", "other"), () => ({
        subject: target.address,
        what: target.httpVersionPage.includes("version")
          ? `${target.address} is an admin port of Weir, which serves HTTP, not gRPC.`
          : `${target.address} responds, but not with gRPC: ${target.port?.detail}.`,
        fix: grpcFix(target),
      })),
    ),
  },
  {
    id: "control-plane-tls-expected",
    severity: "error",
    title: "The control plane uses TLS, but the client does not",
    why: "Every call fails during the TLS handshake, which can look like a network failure.",
    find: whenFailed((target) =>
      violationIf(!target.usesTls && portIs(target, "tls"), () => ({
        subject: target.address,
        what: `${target.address} uses TLS, but this command used plaintext.`,
        fix: `weir check --server ${target.address} --ca ca.pem    # the CA that signed the server's certificate`,
      })),
    ),
  },
  {
    id: "control-plane-tls-absent",
    severity: "error",
    title: "The client uses TLS, but the control plane does not",
    why: "Every call to the control plane fails. Without TLS on both sides, a token would cross the network in plaintext.",
    find: whenFailed((target) =>
      violationIf(target.usesTls && portIs(target, "http2"), () => ({
        subject: target.address,
        what: `${target.address} uses plaintext, but this command used TLS.`,
        fix: "weir server --tls-cert server.pem --tls-key server.key    # or omit --ca, if the network is trusted",
      })),
    ),
  },
  {
    id: "control-plane-hangs",
    severity: "error",
    title: "The control plane accepts connections, but does not respond",
    why: "Agents and clients wait until their connections time out, and then all reconnect at once.",
    find: whenFailed((target) =>
      violationIf(
        portIs(target, "silent") || (target.failure?.code === "TIMEOUT" && portIs(target, "http2")),
        () => ({
          subject: target.address,
          what: `${target.address} accepts connections, but the request timed out.`,
          fix: `ss -ltnp 'sport = :${portOf(target.address)}'    # shows the process; if it is Weir, check its CPU usage and its log, then restart it`,
        }),
      ),
    ),
  },
  {
    id: "control-plane-not-weir",
    severity: "error",
    title: "The gRPC server at the address is not a compatible Weir control plane",
    why: "Commands, agents and clients of this Weir version cannot use the server.",
    find: whenFailed(({ address, failure }, { server }) =>
      violationIf(failure?.code === "UNIMPLEMENTED" && server === undefined, () => ({
        subject: address,
        what: `${address} serves gRPC, but does not implement weir.v1.AdminService.`,
        fix: `ss -ltnp 'sport = :${portOf(address)}'    # shows the process; then: weir check --server HOST:PORT`,
      })),
    ),
  },
  {
    id: "diagnosis-unavailable",
    severity: "error",
    title: "The replica is too old to diagnose the mesh for this command",
    why: "Services, agents and the cluster were not checked, so any fault may exist.",
    find: whenFailed(({ address, failure }, { server }) =>
      violationIf(failure?.code === "UNIMPLEMENTED" && server !== undefined, () => ({
        subject: address,
        what: `The replica runs Weir ${server?.softwareVersion}, which makes no diagnosis.`,
        fix: "weir check --server HOST:PORT    # check an upgraded replica, or use the weir command of this replica's release",
      })),
    ),
  },
  {
    id: "control-plane-failed",
    severity: "error",
    title: "The control plane returns an unexpected error",
    why: "The check report is incomplete, and other clients of the control plane get the same error.",
    find: whenFailed((target, facts) =>
      violationIf(!isExplained(target, facts.wallMs), () => ({
        subject: target.address,
        what: `The control plane returned ${target.failure?.code}: ${target.failure?.message}.`,
        fix: `${weirCommand(facts, "health")}    # and read the server's log`,
      })),
    ),
  },
  {
    id: "token-missing",
    severity: "error",
    title: "The control plane requires a token, but none was sent",
    why: "The control plane rejects all calls without a token, including calls from agents.",
    find: whenCode(
      "UNAUTHENTICATED",
      ({ hasToken }) => !hasToken,
      ({ address, failure }) => ({
        what: `${address} rejected a call without credentials: ${failure?.message}.`,
        fix: `weir check --server ${address} --token-file /etc/weir/token`,
      }),
    ),
  },
  {
    id: "token-rejected",
    severity: "error",
    title: "The control plane rejects the token",
    why: "Agents with the same token are also rejected, so they receive no updates and keep using their last known endpoints.",
    find: whenCode(
      "UNAUTHENTICATED",
      ({ hasToken }) => hasToken,
      ({ address, failure }) => ({
        what: `${address} did not accept the token: ${failure?.message}.`,
        fix: `weir check --server ${address} --token-file FILE    # a file with one of the tokens in the server's --token-file`,
      }),
    ),
  },
  {
    id: "permission-denied",
    severity: "error",
    title: "The caller lacks a permission",
    why: "The caller is authenticated, but lacks permission to inspect the mesh.",
    find: whenCode(
      "PERMISSION_DENIED",
      () => true,
      ({ address, failure }) => ({
        what: `${address} denied the call: ${failure?.message}.`,
        fix: `weir check --server ${address} --token-file FILE    # the token of a caller with this permission`,
      }),
    ),
  },
  {
    id: "client-certificate-refused",
    severity: "error",
    title:
      "The control plane requires a client certificate, or rejects the certificate that was sent",
    why: "The control plane closes the connection after the TLS handshake. Agents without a valid certificate are also rejected.",
    find: whenCode(
      "UNREACHABLE",
      ({ failure }) => failure?.isClientRejected === true,
      ({ address, failure }) => ({
        what: `${failure?.message}.`,
        fix: `weir check --server ${address} --ca ca.pem --cert client.pem --key client.key    # signed by the server's --tls-client-ca`,
      }),
    ),
  },
  {
    id: "credentials-unusable",
    severity: "error",
    title: "The CA, certificate, key or token of this command cannot be used",
    why: "No call was sent, because the credentials could not be loaded.",
    find: whenFailed(({ address, failure, isIdentityUnusable }) =>
      violationIf(failure?.code === "INVALID_ARGUMENT" || isIdentityUnusable === true, () => ({
        subject: address,
        what: `${failure?.message}.`,
        fix: "ls -l FILE && openssl x509 -noout -text -in FILE    # fix the file, or choose another file with --identity, --ca, --cert, --key or --token-file",
      })),
    ),
  },
  {
    id: "admin-unreachable",
    severity: "warning",
    title: "The control plane's admin port does not respond",
    why: "Health checks and Prometheus use the admin port, so they will report a healthy server as down.",
    find: ({ adminPort }) => {
      if (adminPort === undefined) return undefined;
      const { address, port, isWeir } = adminPort;
      return violationIf(!isWeir, () => ({
        subject: address,
        what: `The admin port ${address} does not respond as expected: ${port.detail}.`,
        fix: `weir server --admin ${address}    # and allow TCP port ${portOf(address)} in firewalls`,
      }));
    },
  },
  {
    id: "default-port-taken",
    severity: "error",
    title: "Another program uses one of Weir's default ports",
    why: "Weir cannot listen on the occupied port, and clients may reach the other program instead.",
    find: ({ takenPorts }) =>
      takenPorts
        ?.filter(({ isForeign }) => isForeign)
        .map(({ port, use, flag, detail }) => ({
          subject: `port ${port}`,
          what: `Another program is listening on ${port}, ${use}: ${detail}.`,
          fix: `ss -ltnp 'sport = :${port}'    # shows the process; stop it, or use another port: ${flag} 127.0.0.1:${port + 100}`,
        })),
  },
  {
    id: "default-port-silent",
    severity: "warning",
    title: "The program on one of Weir's default ports does not respond in time",
    why: "The program may be an overloaded or frozen Weir, which could not be checked, or another program that keeps Weir from using the port.",
    find: ({ takenPorts }) =>
      takenPorts
        ?.filter(({ isForeign }) => !isForeign)
        .map(({ port, use, detail }) => ({
          subject: `port ${port}`,
          what: `The program on ${port}, ${use}, could not be identified: ${detail}.`,
          fix: `ss -ltnp 'sport = :${port}'    # shows the process; if it is Weir, check its CPU usage and its log`,
        })),
  },
  {
    id: "clock-offset",
    severity: "warning",
    title: "The clocks of this machine and the control plane differ by more than 2 s (error: 30 s)",
    why: "With a wrong clock, valid certificates are rejected, the age of saved state is miscalculated, and logs show events in the wrong order.",
    find: ({ clock }) => {
      if (clock === undefined) return undefined;
      const { offsetMs, uncertaintyMs } = clock;
      const sureMs = Math.abs(offsetMs) - uncertaintyMs;
      return violationIf(sureMs > CLOCK_WARNING_MS, () => ({
        subject: "clock",
        severity: sureMs > CLOCK_ERROR_MS ? "error" : "warning",
        what: `The server's clock is ${formatDuration(Math.abs(offsetMs))} ${offsetMs > 0 ? "ahead of" : "behind"} this machine's clock.`,
        fix: "timedatectl set-ntp true    # on both machines. `chronyc tracking` shows which clock is wrong",
      }));
    },
  },
];

/** True when a more specific rule reports this failure. */
function isExplained(target: ConnectionFacts, wallMs: number): boolean {
  const { failure, port } = target;
  if (failure === undefined || target.isIdentityUnusable === true) return true;
  const byCode = EXPLAINED_CODES.includes(failure.code);
  const byPort = port !== undefined && !["tls", "http2"].includes(port.kind);
  const isTlsMismatch = target.usesTls ? portIs(target, "http2") : portIs(target, "tls");
  // An untrusted certificate has its own check rules.
  const byCertificate =
    target.certificate !== undefined && isDistrusted(target.certificate, wallMs);
  const isKnown = byCode || byPort || isTlsMismatch || byCertificate;
  return isKnown || failure.isClientRejected === true || failure.code === "TIMEOUT";
}

/** Whether the certificate is outside its validity period, for another host, or from an unknown CA. */
function isDistrusted(
  { hostProblem, trustProblem, ...of }: CertificateFacts,
  wallMs: number,
): boolean {
  const isOutOfTime = of.validUntilMs <= wallMs || of.validFromMs > wallMs;
  return isOutOfTime || hostProblem !== "" || trustProblem !== "";
}

function grpcFix({ address }: ConnectionFacts): string {
  return portOf(address) === portOf(DEFAULT_SERVER)
    ? `ss -ltnp 'sport = :${portOf(address)}'    # shows the process; stop it, or use another port: weir server --listen 127.0.0.1:7500`
    : `weir check --server ${withoutPort(address)}:${portOf(DEFAULT_SERVER)}`;
}

function reachFix({ address, port }: ConnectionFacts): string {
  switch (port?.kind) {
    case "no-host":
      return `getent hosts ${withoutPort(address)}    # correct the host name, or: weir check --server HOST:PORT`;
    case "timeout":
    case "unroutable":
      return `nc -vz ${withoutPort(address)} ${portOf(address)}    # open the port in your firewalls, or check another address: weir check --server HOST:PORT`;
    default:
      return address === DEFAULT_SERVER
        ? "weir server --state-dir /var/lib/weir    # or: weir check --server HOST:PORT"
        : `weir server --listen ${address} --state-dir /var/lib/weir    # on that machine; or: weir check --server HOST:PORT`;
  }
}
