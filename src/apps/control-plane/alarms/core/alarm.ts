/** As in `weir check`. `error`: requests fail or will. `warning`: one more fault and they do. */
export type AlarmSeverity = "error" | "warning";

/** Something that is wrong at this moment. */
export interface Problem {
  /** Id of the rule that found it. */
  readonly rule: string;
  /** `orders`, `shop/cart`, `agent web-1`, `server cp-1`. */
  readonly subject: string;
  /** One sentence with figures. */
  readonly what: string;
  /** The command that shows more or repairs it. */
  readonly fix: string;
  /** An operator works on it: it starts no alarm, and ends none. */
  readonly isMuted?: boolean;
}

/** A problem that has lasted for as long as its rule asks. */
export interface Alarm extends Omit<Problem, "isMuted"> {
  readonly severity: AlarmSeverity;
  /** Why it matters, in one sentence. */
  readonly why: string;
  /** When the problem began, in milliseconds since 1970. */
  readonly startedAtMs: number;
}

/** One message to people. */
export interface AlarmNotice {
  /** The cluster's name. */
  readonly cluster: string;
  readonly wallMs: number;
  readonly started: readonly Alarm[];
  readonly resolved: readonly Alarm[];
  /** Told earlier and still there. */
  readonly ongoing: readonly Alarm[];
}

/** The same for one rule and subject, whatever the figures are. */
export function alarmKey({ rule, subject }: Pick<Problem, "rule" | "subject">): string {
  return `${rule} ${subject}`;
}
