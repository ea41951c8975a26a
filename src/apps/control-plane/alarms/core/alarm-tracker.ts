import { type Alarm, type AlarmProblem, alarmKey, latestByKey } from "./alarm.ts";
import type { AlarmRule } from "./alarm-rule.ts";
import { ProblemScope } from "./problem-scope.ts";

/** How long a problem without an alarm stays tracked while undetected. Statistics fluctuate at low traffic. */
const PENDING_GAP_MS = 20_000;

/** An alarm does not stand for a problem that began more than this much later, so that an old alarm hides no new outage. */
const SAME_INCIDENT_MS = 300_000;

/** After a restart, the agents must reconnect and report before the replica knows again which problem causes which. */
const REGROUPING_MS = 30_000;

/** The most affected services, and the most operations, that an alarm names. */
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
  extends Omit<Alarm, "startedAtMs" | "operations">,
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
  readonly scope: ProblemScope;
  firedAtMs?: number;
  /** Until this time, the alarm is not sent, because it may be the effect of one that was. */
  heldUntilMs?: number;
}

export interface AlarmTrackerOptions<Facts> {
  readonly rules: readonly AlarmRule<Facts>[];
  /** The operator's overrides, by rule id. */
  readonly settings: Readonly<Record<string, RuleSettings>>;
  /** An alarm ends when its problem was not found for this long. */
  readonly resolveAfterMs: number;
}

/**
 * Raises an alarm when a problem persists, and resolves it after the problem is absent for `resolveAfterMs`. When the
 * problem spreads, an alarm with a later start replaces the former one. The severity never changes once it was sent.
 */
export class AlarmTracker<Facts> {
  #options: AlarmTrackerOptions<Facts>;
  #rules: ReadonlyMap<string, AlarmRule<Facts>> = new Map();
  readonly #entries = new Map<string, Entry>();
  #lookedAtMs = 0;
  /** The alarms that a receiver had at the last poll, which fixes their severity. */
  #sent: ReadonlyMap<string, Alarm> = new Map();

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
    return [...sent].flatMap(({ alarm, heldUntilMs = Number.NEGATIVE_INFINITY }) =>
      alarm && (heldUntilMs <= this.#lookedAtMs || this.#sent.has(alarmKey(alarm))) ? alarm : [],
    );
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
    tracker.observe(results, 0, 0, this.alarms);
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

  /** @param sent the alarms that a receiver has got, or is getting */
  observe(
    { problems, unjudged }: AlarmRuleResults,
    nowMs: number,
    wallMs: number,
    sent: readonly Alarm[] = [],
  ): void {
    this.#lookedAtMs = nowMs;
    this.#sent = latestByKey(sent);
    for (const problem of problems) this.#found(problem, nowMs, wallMs);
    for (const [key, entry] of this.#entries) {
      if (entry.alarm !== undefined && unjudged.includes(entry.problem.rule)) {
        entry.seenMs = nowMs;
        entry.scope.keep(nowMs);
      }
      const gapMs = entry.alarm === undefined ? PENDING_GAP_MS : this.#options.resolveAfterMs;
      if (entry.seenMs < nowMs && nowMs - entry.seenMs >= gapMs) this.#entries.delete(key);
    }
    const present = problems
      .filter(({ isMuted }) => !isMuted)
      .flatMap((problem) => this.#entries.get(alarmKey(problem)) ?? []);
    const incidents = Map.groupBy(present, ({ problem }) => problem.causedBy ?? alarmKey(problem));
    for (const [key, entries] of incidents) {
      const cause = this.#entries.get(key);
      const effects = entries.filter((entry) => entry !== cause && entry.alarm !== undefined);
      if (cause !== undefined) this.#followEffects(cause, effects, nowMs, wallMs);
      this.#chooseAlarms(cause, effects, nowMs);
    }
    // This also reaches the entries that belong to no incident of this poll, because they are paused or muted.
    for (const entry of this.#entries.values()) entry.coveredBy = this.#validCover(entry);
  }

  /** Fires a cause as soon as an effect fires. An unsent warning becomes an error if it can then stand for an error. */
  #followEffects(cause: Entry, effects: readonly Entry[], nowMs: number, wallMs: number): void {
    if (effects.some(({ firedAtMs }) => cause.alarm === undefined || firedAtMs === nowMs))
      this.#fireIfLasted(cause, 0, nowMs, wallMs);
    if (cause.alarm?.severity !== "warning" || this.#sent.has(alarmKey(cause.alarm))) return;
    const raised = { ...cause.alarm, severity: "error" } as const;
    if (effects.some(({ alarm }) => alarm?.severity === "error" && covers(raised, alarm)))
      cause.alarm = raised;
  }

  /** Lets as few alarms as possible stand for an incident, preferring the cause and then those that stood for it before. */
  #chooseAlarms(cause: Entry | undefined, effects: readonly Entry[], nowMs: number): void {
    const chosen = new Set<Entry>();
    const isCovered = (entry: Entry): number => Number(entry.coveredBy !== undefined);
    const ordered = effects.toSorted((a, b) => isCovered(a) - isCovered(b));
    for (const entry of new Set([cause ?? [], ordered].flat())) {
      // An effect may take a little longer to end than its cause, and is no news until the cause's alarm is resolved.
      const former = this.#validCover(entry);
      const ending = former !== undefined && former.seenMs < nowMs ? former : undefined;
      entry.coveredBy = chosen.values().find((one) => covers(one.alarm, entry.alarm)) ?? ending;
      chosen.add(entry.coveredBy ?? entry);
    }
  }

  /** An alarm stands for another only while it is active, and while the other has not outgrown it. */
  #validCover({ coveredBy: cover, alarm }: Entry): Entry | undefined {
    const isActive = cover !== undefined && this.#entries.get(alarmKey(cover.problem)) === cover;
    return isActive && covers(cover.alarm, alarm) ? cover : undefined;
  }

  /** Takes over an alarm that another replica sent. The alarm then resolves like a local alarm. */
  adopt(alarm: Alarm, nowMs: number): void {
    const entry = this.#entries.getOrInsert(alarmKey(alarm), newEntry(alarm, nowMs));
    entry.scope.adopt(alarm.operations, entry.alarm !== undefined, nowMs);
    entry.alarm = alarm;
  }

  /** Continues an alarm that was active before a restart, whether or not it was sent. */
  restore(alarm: Alarm, nowMs: number): void {
    this.#entries.set(alarmKey(alarm), {
      ...newEntry(alarm, nowMs),
      heldUntilMs: nowMs + REGROUPING_MS,
    });
    this.adopt(alarm, nowMs);
  }

  #found(problem: AlarmProblem, nowMs: number, wallMs: number): void {
    const rule = this.#rules.get(problem.rule);
    if (rule === undefined) return;
    const key = alarmKey(problem);
    if (problem.isMuted === true && this.#entries.get(key)?.alarm === undefined) {
      this.#entries.delete(key);
      return;
    }
    const entry = this.#entries.getOrInsertComputed(key, () => newEntry(problem, nowMs));
    entry.problem = problem;
    entry.seenMs = nowMs;
    const { resolveAfterMs } = this.#options;
    entry.scope.observe(operationsOf(problem), nowMs, {
      pendingMs: PENDING_GAP_MS,
      announcedMs: Math.max(SAME_INCIDENT_MS, resolveAfterMs),
      remainderMs: resolveAfterMs,
    });
    if (!problem.isMuted) this.#fireIfLasted(entry, this.#forMs(rule), nowMs, wallMs);
  }

  /** Fires if the problem, or a part of it that its alarm has not announced, has lasted for `forMs`. */
  #fireIfLasted(entry: Entry, forMs: number, nowMs: number, wallMs: number): void {
    const { problem, alarm: former, scope } = entry;
    const { rule: id, subject, what, fix, affects = [] } = problem;
    const rule = this.#rules.get(id);
    const sinceMs = former === undefined ? entry.sinceMs : scope.newsSinceMs(nowMs);
    if (rule === undefined || sinceMs === undefined || nowMs - sinceMs < forMs) return;
    const more = affects.length > MAX_NAMED ? ` and ${affects.length - MAX_NAMED} more` : "";
    const effects =
      affects.length === 0 ? "" : ` This affects ${affects.slice(0, MAX_NAMED).join(", ")}${more}.`;
    const operations = operationsOf(problem)?.slice(0, MAX_NAMED);
    const startedAtMs = Math.round(wallMs - (nowMs - sinceMs));
    scope.announce(nowMs);
    entry.firedAtMs = nowMs;
    entry.alarm = {
      rule: id,
      subject,
      what: what + effects,
      fix,
      severity: (former ?? this.#sent.get(alarmKey(problem)) ?? rule).severity,
      why: rule.why,
      // Channels recognize a replacement by its later start, also if the clock was set back.
      startedAtMs: former ? Math.max(startedAtMs, former.startedAtMs + 1) : startedAtMs,
      ...(operations && { operations }),
    };
  }

  #forMs({ id, forMs }: AlarmRule<Facts>): number {
    return this.#options.settings[id]?.forMs ?? forMs;
  }
}

function newEntry(problem: AlarmProblem, nowMs: number): Entry {
  return { problem, sinceMs: nowMs, seenMs: nowMs, alarm: undefined, scope: new ProblemScope() };
}

function operationsOf({ evidence }: AlarmProblem): string[] | undefined {
  return evidence?.operations?.map(({ name }) => name);
}

/** An error is never covered by a warning, which some channels do not receive. */
function covers(sent: Alarm | undefined, other: Alarm | undefined): boolean {
  if (sent === undefined || other === undefined) return false;
  const isAsSerious = sent.severity === "error" || other.severity === "warning";
  return isAsSerious && other.startedAtMs - sent.startedAtMs <= SAME_INCIDENT_MS;
}
