/** The source of an instance's static weight: its registration, or an operator's override by id or by label. */
export type WeightSource = "registration" | "instance" | "label";

/** The weight that clients get, and where it comes from. */
export interface ExplainedWeight {
  readonly weight: number;
  readonly source: WeightSource;
  /** A human-readable explanation, such as `100 registered, x 0.33 by load`. */
  readonly why: string;
}
