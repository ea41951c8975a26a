/** What sets an instance's static weight: its registration, or an operator by its id or by a label. */
export type WeightSource = "registration" | "instance" | "label";

/** The weight that clients get, and where it comes from. */
export interface ExplainedWeight {
  readonly weight: number;
  readonly source: WeightSource;
  /** For people: `100 registered, x 0.33 by load`. */
  readonly why: string;
}
