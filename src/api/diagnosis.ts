import * as wire from "../gen/weir/v1/admin.ts";
import { enumShape } from "../shared/wire/shape.ts";
import type { Diagnosis, Finding } from "./finding.ts";

/** Keeps the response within gRPC's message size limit. The findings that are left out are the least urgent. */
const MAX_FINDINGS = 10_000;

const SEVERITY = enumShape(wire.FindingSeverity, "FINDING_SEVERITY", "error");

export function diagnosisToWire({
  findings,
  checked,
  notChecked,
  ...counts
}: Diagnosis): wire.DiagnoseResponse {
  return {
    ...counts,
    findings: findings.slice(0, MAX_FINDINGS).map(findingToWire),
    omittedCount: Math.max(0, findings.length - MAX_FINDINGS),
    checked: [...checked],
    notChecked: [...notChecked],
  };
}

export function diagnosisFromWire({ findings, ...rest }: wire.DiagnoseResponse): Diagnosis {
  return {
    ...rest,
    findings: findings.map((one) => ({ ...one, severity: SEVERITY.read(one.severity) })),
  };
}

function findingToWire({ severity, affects = [], causedBy, ...rest }: Finding): wire.Finding {
  return { ...rest, severity: SEVERITY.write(severity), affects: [...affects], causedBy };
}
