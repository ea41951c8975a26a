/** A certificate that a gateway has, or should have. */
export interface CertificateState {
  /** `file:PATH` or `acme:HOST`. */
  readonly name: string;
  /** Milliseconds since 1970; both are 0 while it is missing. */
  readonly validFromMs: number;
  readonly expiresAtMs: number;
  /** Why it is missing or not renewed; `""` when nothing has failed. */
  readonly problem: string;
}

/** `weir.v1.ReportGatewayRequest`. */
export interface GatewayReport {
  readonly runId: string;
  readonly namespace: string;
  readonly route: string;
  readonly certificates: readonly CertificateState[];
  readonly note: string;
}

/** `weir.v1.ReportGatewayResponse`. */
export interface GatewayNotes {
  readonly notes: readonly { readonly runId: string; readonly note: string }[];
  readonly complete: boolean;
}

/** Longer than a gateway needs to move to another replica. */
export const REPORT_LIFE_MS = 15_000;

/** Keep a report well below the megabyte of a message between replicas. */
export const REPORT_LIMITS = { certificates: 100, name: 300, problem: 500, note: 262_144 } as const;

/** As many as a report takes, the most urgent first. */
export function reportable(all: readonly CertificateState[]): CertificateState[] {
  return all
    .toSorted((a, b) => a.expiresAtMs - b.expiresAtMs)
    .slice(0, REPORT_LIMITS.certificates)
    .map((one) => ({
      ...one,
      name: one.name.slice(0, REPORT_LIMITS.name),
      problem: one.problem.slice(0, REPORT_LIMITS.problem),
    }));
}

/** The last sixth of a certificate's life: renewal begins with the last third, so by then it has failed for long. */
export function isOverdue(
  { validFromMs, expiresAtMs }: Pick<CertificateState, "validFromMs" | "expiresAtMs">,
  wallMs: number,
): boolean {
  return expiresAtMs - wallMs <= (expiresAtMs - validFromMs) / 6;
}
