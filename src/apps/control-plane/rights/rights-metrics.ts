import type { MetricsText } from "../../../core/model/metrics-text.ts";
import type { Rights } from "./rights.ts";

export function rightsMetrics(text: MetricsText, rights: Rights): void {
  text.counter("weir_rights_refused_total", "Calls that were refused by a right or a quota.", [
    { value: rights.audit.refusedCount },
  ]);
  text.counter(
    "weir_rights_unidentified_total",
    "Checks that callers without an identity passed only because the mode is permissive.",
    [{ value: rights.unidentifiedCount }],
  );
}
