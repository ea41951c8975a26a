/** The source of an instance's static weight: its registration, or an operator's override by id or by label. */
export type WeightSource = "registration" | "instance" | "label";

export interface ExplainedWeight {
  readonly weight: number;
  readonly source: WeightSource;
  /** A human-readable explanation, such as `100 registered, x 0.33 by load`. */
  readonly why: string;
}
