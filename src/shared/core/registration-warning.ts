export interface RegistrationWarning {
  /** The id of the `weir check` rule that reports the same problem. */
  readonly check: string;
  readonly message: string;
}
