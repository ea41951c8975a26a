import type { PolicyTrouble } from "../../../../io/nats/jetstream-trouble.ts";
import type { PolicyCopies, PolicyStoreState } from "../../../../ports/policy-store.ts";

/** The state of policies in JetStream, with messages for operators. */
export function policyKvState(of: {
  readonly bucket: string;
  /** Why the stream is not trusted; `""` when it is. */
  readonly alarm: string;
  /** Any other reason why policies cannot be changed. */
  readonly trouble: PolicyTrouble | undefined;
  /** Names a value of a later release; the policies of other services can still be changed. */
  readonly laterFormat: string;
  readonly copies: PolicyCopies | undefined;
}): PolicyStoreState {
  const { bucket, alarm, trouble, laterFormat, copies } = of;
  const base = { kind: "nats", where: bucket, note: "", ...(copies && { copies }) } as const;
  if (alarm !== "") {
    return { ...base, isWritable: false, problem: alarm, problemKind: "replaced" };
  }
  if (trouble === undefined) {
    const kind = laterFormat === "" ? {} : ({ problemKind: "other" } as const);
    return { ...base, ...kind, isWritable: true, problem: laterFormat };
  }
  const problem = `policies cannot be changed now: ${trouble.message}`;
  return { ...base, isWritable: false, problem, problemKind: trouble.kind };
}

/** A stream's identity and its latest revision. */
interface StreamAt {
  readonly createdMs: number;
  readonly lastRevision: number;
}

/** `""` when the stream found is the known one and not behind this replica. */
export function replacedAlarm(of: {
  readonly bucket: string;
  readonly known: StreamAt;
  readonly found: StreamAt;
  /** Number of policies that this replica knows. */
  readonly count: number;
}): string {
  const { known, found } = of;
  if (known.lastRevision === 0) return "";
  const isOther = found.createdMs !== known.createdMs;
  if (!isOther && found.lastRevision >= known.lastRevision) return "";
  const what = isOther
    ? "was recreated"
    : `is at revision ${found.lastRevision}, but this server has seen ${known.lastRevision}`;
  return (
    `the policies in NATS, bucket ${of.bucket}, are not trusted: the stream ${what}. This server keeps the ${of.count} that it knows and refuses changes. ` +
    "To continue with the policies in NATS, stop the servers, move their last good copies away and start them; then restore missing policies with `weir policy import` of such a copy"
  );
}
