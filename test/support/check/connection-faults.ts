import { type CheckFaultCase, withCertificate, withFailedCall } from "./changes.ts";
import { CHECK_TIME_MS } from "./facts.ts";

const DAY_MS = 86_400_000;

export const CONNECTION_FAULT_CASES: readonly CheckFaultCase[] = [
  {
    id: "control-plane-unreachable",
    change: withFailedCall("UNREACHABLE", "closed"),
    says: /127\.0\.0\.1:7400/,
    mends: /^weir server/,
  },
  {
    id: "control-plane-unreachable",
    change: withFailedCall("UNREACHABLE", "no-host", { address: "cp.local:7400" }),
    says: /cp\.local/,
    mends: /^getent hosts cp\.local/,
  },
  {
    id: "control-plane-not-grpc",
    change: withFailedCall("UNREACHABLE", "http1", {
      address: "127.0.0.1:7401",
      httpVersionPage: '{"version":"1"}',
    }),
    says: /admin port of Weir/,
    mends: /^weir check --server 127\.0\.0\.1:7400$/,
  },
  {
    id: "control-plane-tls-expected",
    change: withFailedCall("UNREACHABLE", "tls", { usesTls: false }),
    says: /uses TLS/,
    mends: /--ca ca/,
  },
  {
    id: "control-plane-tls-absent",
    change: withFailedCall("UNREACHABLE", "http2"),
    says: /uses plaintext/,
    mends: /--tls-cert/,
  },
  {
    id: "control-plane-hangs",
    change: withFailedCall("TIMEOUT", "silent"),
    says: /timed out/,
    mends: /^ss -ltnp/,
  },
  {
    id: "diagnosis-unavailable",
    change: withFailedCall("UNIMPLEMENTED", "http2", { usesTls: false }),
    says: /makes no diagnosis/,
    mends: /upgraded replica/,
  },
  {
    id: "control-plane-not-weir",
    change: (well) => ({
      ...withFailedCall("UNIMPLEMENTED", "http2", { usesTls: false })(well),
      server: undefined,
    }),
    says: /does not implement weir\.v1/,
    mends: /^ss -ltnp/,
  },
  {
    id: "control-plane-failed",
    change: withFailedCall("INTERNAL", "http2", { usesTls: false }),
    says: /INTERNAL/,
    mends: /^weir health/,
  },
  {
    id: "token-missing",
    change: withFailedCall("UNAUTHENTICATED", "tls", { hasToken: false }),
    says: /without credentials/,
    mends: /--token-file/,
  },
  {
    id: "token-rejected",
    change: withFailedCall("UNAUTHENTICATED", "tls"),
    says: /did not accept/,
    mends: /--token-file/,
  },
  {
    id: "permission-denied",
    change: withFailedCall("PERMISSION_DENIED", "tls"),
    says: /denied the call/,
    mends: /--token-file/,
  },
  {
    id: "client-certificate-refused",
    change: withFailedCall("UNREACHABLE", "tls", {
      failure: {
        code: "UNREACHABLE",
        message: "it asks for a client certificate",
        isClientRejected: true,
      },
    }),
    says: /asks for a client certificate/,
    mends: /--cert client\.pem/,
  },
  {
    id: "credentials-unusable",
    change: withFailedCall("INVALID_ARGUMENT", "tls"),
    says: /no/,
    mends: /openssl x509/,
  },
  {
    id: "admin-unreachable",
    change: (well) => ({
      ...well,
      adminPort: {
        address: "127.0.0.1:7401",
        port: { kind: "closed", detail: "refused" },
        isWeir: false,
      },
    }),
    says: /127\.0\.0\.1:7401/,
    mends: /--admin/,
  },
  {
    id: "default-port-taken",
    change: (well) => ({
      ...well,
      takenPorts: [
        {
          port: 15_001,
          use: "requests",
          flag: "weir agent --listen",
          isForeign: true,
          detail: "HTTP",
        },
      ],
    }),
    says: /15001/,
    mends: /weir agent --listen 127\.0\.0\.1:15101/,
  },
  {
    id: "default-port-silent",
    change: (well) => ({
      ...well,
      takenPorts: [
        {
          port: 15_001,
          use: "requests",
          flag: "weir agent --listen",
          isForeign: false,
          detail: "silence",
        },
      ],
    }),
    says: /15001.*could not be identified/,
    mends: /sport = :15001/,
  },
  {
    id: "certificate-expired",
    change: withCertificate({ validUntilMs: CHECK_TIME_MS - DAY_MS }),
    says: /1d ago/,
    mends: /systemctl reload/,
  },
  {
    id: "certificate-expires-soon",
    change: withCertificate({ validUntilMs: CHECK_TIME_MS + 13 * DAY_MS }),
    says: /in 13d/,
    mends: /systemctl reload/,
  },
  {
    id: "certificate-not-yet-valid",
    change: withCertificate({ validFromMs: CHECK_TIME_MS + DAY_MS }),
    says: /valid from/,
    mends: /timedatectl/,
  },
  {
    id: "certificate-wrong-host",
    change: withCertificate({ hostProblem: "no match", names: "DNS:other" }),
    says: /DNS:other, not for 127\.0\.0\.1/,
    mends: /subjectAltName/,
  },
  {
    id: "certificate-unknown-ca",
    change: withCertificate({ trustProblem: "SELF_SIGNED_CERT_IN_CHAIN" }),
    says: /our CA.*SELF_SIGNED/,
    mends: /--ca ca/,
  },
];
