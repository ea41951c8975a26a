/** A problem, as shown by `weir check` and the dashboard. */
export interface Finding {
  /** The kind of fault: see docs/reference/checks.md. */
  readonly id: string;
  readonly severity: "error" | "warning" | "info";
  /** The affected object, for example `default/orders`. */
  readonly subject: string;
  readonly what: string;
  readonly why: string;
  /** The command or configuration line that fixes the problem. */
  readonly fix: string;
  /** For the cause of an incident, the other services whose findings follow from it. */
  readonly affects?: readonly string[] | undefined;
  /** For an effect, the finding about its cause. Effects come directly after that finding. */
  readonly causedBy?: Pick<Finding, "id" | "subject"> | undefined;
}

/** `proto/weir/v1/admin.proto` documents the fields, in `DiagnoseRequest`. */
export interface DiagnosisQuestion {
  readonly namespace: string;
  readonly clientVersion: string;
  readonly serverAddress: string;
  readonly commandFlags: string;
}

/** `proto/weir/v1/admin.proto` documents the fields, in `DiagnoseResponse`. */
export interface Diagnosis {
  readonly findings: readonly Finding[];
  readonly omittedCount?: number;
  readonly checked: readonly string[];
  readonly notChecked: readonly string[];
  readonly serviceCount: number;
  readonly instanceCount: number;
  readonly agentCount: number;
}
