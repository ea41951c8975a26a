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
}
