import type { MetricsBuilder } from "../../../shared/core/metrics-text.ts";
import type { Rights } from "./rights.ts";

export function addRightsMetrics(text: MetricsBuilder, rights: Rights): void {
  text.counter(
    "weir_rights_refused_total",
    "API calls rejected because of a missing permission or an exceeded quota.",
    [{ value: rights.audit.refusedCount }],
  );
  text.counter(
    "weir_rights_unidentified_total",
    "Permission checks that callers without an identity passed only because of permissive mode.",
    [{ value: rights.unidentifiedCount }],
  );
}
