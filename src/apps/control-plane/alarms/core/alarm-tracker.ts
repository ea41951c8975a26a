import { type Alarm, type AlarmProblem, type AlarmSeverity, alarmKey } from "./alarm.ts";
import type { AlarmRule } from "./alarm-rule.ts";

/** How long a problem without an alarm stays tracked while undetected. Statistics fluctuate at low traffic. */
const PENDING_GAP_MS = 20_000;

/** An alarm does not stand for a problem that began more than this much later, so that an old alarm hides no new outage. */
const SAME_INCIDENT_MS = 300_000;

/** The most affected services that the text of an alarm names. */
const MAX_NAMED = 20;

export interface RuleSettings {
  readonly isOff?: boolean;
  readonly forMs?: number;
  /** The threshold, in the rule's unit. */
  readonly limit?: number;
  /** The subjects that the rule ignores. */
  readonly except?: readonly string[];
}

export interface AlarmRuleResults {
  readonly problems: readonly AlarmProblem[];
  /** The ids of rules that lacked data. Their alarms stay unchanged. */
  readonly unjudged: readonly string[];
}

export interface TrackedProblem
  extends Omit<Alarm, "startedAtMs">,
    Pick<AlarmProblem, "evidence" | "causedBy" | "affects"> {
  readonly isFiring: boolean;
  /** Whether the last poll found the problem. */
  readonly isPresent: boolean;
}

interface Entry {
  problem: AlarmProblem;
  readonly sinceMs: number;
  seenMs: number;
  alarm: Alarm | undefined;
  /** The entry whose alarm reports this one's incident, so that this one's alarm is not sent. */
  coveredBy?: Entry | undefined;
  /** When the problem was last limited to one operation. */
  narrowAtMs?: number;
}

export interface AlarmTrackerOptions<Facts> {
  readonly rules: readonly AlarmRule<Facts>[];
  /** The operator's overrides, by rule id. */
  readonly settings: Readonly<Record<string, RuleSettings>>;
  /** An alarm ends when its problem was not found for this long. */
  readonly resolveAfterMs: number;
}

/** Raises an alarm when a problem persists, and resolves it after the problem is absent for `resolveAfterMs`. */
export class AlarmTracker<Facts> {
  #options: AlarmTrackerOptions<Facts>;
  #rules: ReadonlyMap<string, AlarmRule<Facts>> = new Map();
  readonly #entries = new Map<string, Entry>();
  #lookedAtMs = 0;

  constructor(options: AlarmTrackerOptions<Facts>) {
    this.#options = options;
    this.reconfigure(options);
  }

  /** Applies new options and keeps the tracked problems. Alarms of disabled rules resolve after the usual delay. */
  reconfigure(options: AlarmTrackerOptions<Facts>): void {
    this.#options = options;
    const isOn = ({ id }: AlarmRule<Facts>) => options.settings[id]?.isOff !== true;
    this.#rules = new Map(options.rules.filter(isOn).map((rule) => [rule.id, rule]));
  }

  /** The active alarms, oldest first. */
  get alarms(): Alarm[] {
    return [...this.#entries.values()].flatMap(({ alarm }) => alarm ?? []);
  }

  /** The alarms to send: one for each incident of which the last poll found a problem. */
  get found(): Alarm[] {
    const present = [...this.#entries.values()].filter(({ seenMs }) => seenMs >= this.#lookedAtMs);
    const sent = new Set(present.map((entry) => entry.coveredBy ?? entry));
    return [...sent].flatMap(({ alarm }) => alarm ?? []);
  }

  /** All tracked problems with their latest measurements, including those too recent to raise an alarm. */
  get problems(): TrackedProblem[] {
    return [...this.#entries.values()].flatMap(({ problem, alarm, seenMs }) => {
      const { rule, subject, what, fix, evidence, causedBy, affects } = problem;
      const known = alarm ?? this.#rules.get(rule);
      if (known === undefined) return [];
      const state = { isFiring: alarm !== undefined, isPresent: seenMs >= this.#lookedAtMs };
      const { severity, why } = known;
      const details = {
        ...(evidence && { evidence }),
        ...(causedBy && { causedBy }),
        ...(affects && { affects }),
      };
      return { rule, severity, subject, what, why, fix, ...state, ...details };
    });
  }

  /** Returns the problems that `results` would lead to, without recording them. */
  preview(results: AlarmRuleResults): AlarmTracker<Facts>["problems"] {
    const tracker = new AlarmTracker(this.#options);
    // The earlier time marks an active alarm as ended unless `results` still show its problem.
    for (const alarm of this.alarms) tracker.adopt(alarm, -1);
    tracker.observe(results, 0, 0);
    return tracker.problems;
  }

  judge(facts: Facts): AlarmRuleResults {
    const problems: AlarmProblem[] = [];
    const unjudged: string[] = [];
    for (const { id: rule, limit = 0, find } of this.#rules.values()) {
      const { settings } = this.#options;
      const found = find(facts, settings[rule]?.limit ?? limit);
      if (found === undefined) unjudged.push(rule);
      const except = settings[rule]?.except ?? [];
      for (const one of found ?? []) {
        if (!except.includes(one.subject)) problems.push({ rule, ...one });
      }
    }
    return { problems, unjudged };
  }

  observe({ problems, unjudged }: AlarmRuleResults, nowMs: number, wallMs: number): void {
    this.#lookedAtMs = nowMs;
    for (const problem of problems) this.#found(problem, nowMs, wallMs);
    for (const [key, entry] of this.#entries) {
      if (entry.alarm !== undefined && unjudged.includes(entry.problem.rule)) entry.seenMs = nowMs;
      const gapMs = entry.alarm === undefined ? PENDING_GAP_MS : this.#options.resolveAfterMs;
      if (entry.seenMs < nowMs && nowMs - entry.seenMs >= gapMs) this.#entries.delete(key);
    }
    const present = problems.flatMap((problem) => this.#entries.get(alarmKey(problem)) ?? []);
    const incidents = Map.groupBy(present, ({ problem }) => problem.causedBy ?? alarmKey(problem));
    for (const [key, entries] of incidents)
      this.#chooseAlarm(this.#entries.get(key), entries, nowMs, wallMs);
  }

  /** Lets one alarm stand for an incident. The cause's alarm fires with the first alarm of an effect. */
  #chooseAlarm(
    cause: Entry | undefined,
    entries: readonly Entry[],
    nowMs: number,
    wallMs: number,
  ): void {
    const firing = entries.filter(({ alarm }) => alarm !== undefined);
    if (firing.length === 0) return;
    if (cause !== undefined && cause.alarm === undefined) {
      const isError = firing.some(({ alarm }) => alarm?.severity === "error");
      this.#fire(cause, wallMs - (nowMs - cause.sinceMs), isError ? "error" : undefined);
    }
    const sent: Entry[] = [];
    const isSent = (entry: Entry): number => Number(entry.coveredBy === undefined);
    for (const entry of new Set(
      [cause ?? [], firing.sort((a, b) => isSent(b) - isSent(a))].flat(),
    )) {
      // An effect may take a little longer to end than its cause, and is no news until the cause's alarm is resolved.
      const { coveredBy: former } = entry;
      const isEnding =
        former !== undefined &&
        former.seenMs < nowMs &&
        this.#entries.get(alarmKey(former.problem)) === former;
      entry.coveredBy =
        sent.find((other) => covers(other.alarm, entry.alarm)) ?? (isEnding ? former : undefined);
      if (entry.coveredBy === undefined) sent.push(entry);
    }
  }

  /** Takes over an alarm that another replica sent. The alarm then resolves like a local alarm. */
  adopt(alarm: Alarm, nowMs: number): void {
    const known = this.#entries.get(alarmKey(alarm));
    if (known === undefined) {
      const entry = { problem: alarm, sinceMs: nowMs, seenMs: nowMs, alarm };
      this.#entries.set(alarmKey(alarm), entry);
    } else {
      known.alarm = alarm;
    }
  }

  #found(problem: AlarmProblem, nowMs: number, wallMs: number): void {
    const rule = this.#rules.get(problem.rule);
    if (rule === undefined) return;
    const key = alarmKey(problem);
    const known = this.#entries.get(key);
    if (problem.isMuted === true && known?.alarm === undefined) {
      this.#entries.delete(key);
      return;
    }
    const entry = known ?? { problem, sinceMs: nowMs, seenMs: nowMs, alarm: undefined };
    this.#entries.set(key, entry);
    entry.problem = problem;
    entry.seenMs = nowMs;
    const isNarrow = problem.evidence?.isOfOperation === true;
    if (isNarrow) entry.narrowAtMs = nowMs;
    // The alarm about one operation fires again when the whole service has had the problem for the usual time.
    const hasSpread = entry.alarm?.isOfOperation === true && !isNarrow;
    const lastedMs = nowMs - ((hasSpread ? entry.narrowAtMs : undefined) ?? entry.sinceMs);
    if ((entry.alarm === undefined || hasSpread) && lastedMs >= this.#forMs(rule))
      this.#fire(entry, wallMs - lastedMs);
  }

  /** @param severity overrides the rule's severity */
  #fire(entry: Entry, startedAtMs: number, severity?: AlarmSeverity): void {
    const { rule: id, subject, what, fix, evidence, affects = [] } = entry.problem;
    const rule = this.#rules.get(id);
    if (rule === undefined) return;
    const more = affects.length > MAX_NAMED ? ` and ${affects.length - MAX_NAMED} more` : "";
    const effects =
      affects.length === 0 ? "" : ` This affects ${affects.slice(0, MAX_NAMED).join(", ")}${more}.`;
    entry.alarm = {
      rule: id,
      subject,
      what: what + effects,
      fix,
      severity: severity ?? rule.severity,
      why: rule.why,
      startedAtMs: Math.round(startedAtMs),
      ...(evidence?.isOfOperation && { isOfOperation: true }),
    };
  }

  #forMs({ id, forMs }: AlarmRule<Facts>): number {
    return this.#options.settings[id]?.forMs ?? forMs;
  }
}

/** An error is never covered by a warning, which some channels do not receive. */
function covers(sent: Alarm | undefined, other: Alarm | undefined): boolean {
  if (sent === undefined || other === undefined) return false;
  const isAsSerious = sent.severity === "error" || other.severity === "warning";
  return isAsSerious && other.startedAtMs - sent.startedAtMs <= SAME_INCIDENT_MS;
}
