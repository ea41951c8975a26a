/** Something that is wrong, as `weir check` and the dashboard show it. */
export interface Finding {
  /** The kind of fault: see docs/reference/checks.md. */
  readonly id: string;
  readonly severity: "error" | "warning" | "info";
  /** The thing that is wrong, for example `default/orders`. */
  readonly subject: string;
  readonly what: string;
  readonly why: string;
  /** The command or configuration line that repairs it. */
  readonly fix: string;
}
