import type { Diagnosis, DiagnosisQuestion } from "../../../api/finding.ts";
import type { MeshFacts } from "../../../diagnosis/facts.ts";
import { isServiceAlarm } from "../../../diagnosis/rule.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { Bus } from "../../../shared/nats/bus.ts";
import type { ClusterSubjects } from "../../../shared/nats/core/subjects.ts";
import type { LeaderElection } from "../../../shared/nats/leadership.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { repeatEvery } from "../../../shared/timing/repeat.ts";
import type { PathEvidence } from "../../../telemetry/core/health/machine-paths.ts";
import type { LossEvidence } from "../../../telemetry/core/health/packet-losses.ts";
import { diagnoseMesh } from "../admin/findings-page.ts";
import type { ReplicaFacts } from "../admin/mesh-facts.ts";
import type { PersistedDocument } from "../saved-body.ts";
import { BroadcastTopic, jsonBytes } from "../topic.ts";
import type { AlarmChannel } from "./alarm-channel.ts";
import { AlarmFactsCollector, type AlarmFactsSource } from "./alarm-facts.ts";
import { ALARM_RULES, withCauses } from "./alarm-rules.ts";
import { buildAlarmReport } from "./alarm-views.ts";
import { ChannelNotifier } from "./channel-notifier.ts";
import { type Alarm, type AlarmProblem, alarmKey, latestByKey } from "./core/alarm.ts";
import { type AlarmRuleResults, AlarmTracker, type RuleSettings } from "./core/alarm-tracker.ts";
import { MissingAgentTracker } from "./core/missing-agents.ts";
import { AlarmSenderElection } from "./sending-replica.ts";
import {
  type AlarmsMessage,
  alarmsSchema,
  decodeAlarms,
  fromAlarmsMessage,
  type SharedAlarmState,
  toAlarmsMessage,
} from "./shared-alarms.ts";
import { type SharedIncident, TrafficIncidentMonitor } from "./traffic-incidents.ts";

const POLL_MS = 5_000;

/** How long a peer's reported problems stay valid without a new message from that peer. */
const HEARD_FOR_MS = 4 * POLL_MS;

/** How often an ongoing incident is saved again. The saved time of its last failure decides when it expires. */
const INCIDENT_SAVE_MS = 600_000;

/** How often failing calls and broken connections are saved again. These problems end after a pause of minutes. */
const RECURRING_SAVE_MS = 60_000;

const OWN_RULES = new Set(ALARM_RULES.filter(({ isOwn }) => isOwn).map(({ id }) => id));

const NOTHING = { replica: "", problems: [], missing: [], present: [], departed: [] };

export interface AlarmsOptions {
  readonly plane: AlarmFactsSource;
  readonly clock: Clock;
  readonly log: Log;
  readonly channels: readonly AlarmChannel[];
  readonly rules: Readonly<Record<string, RuleSettings>>;
  readonly resolveAfterMs: number;
  readonly groupWaitMs: number;
  /** The cluster name shown in notifications. */
  readonly name: string;
  /** Persists which alarms were sent. If omitted, a restart sends the active alarms again. */
  readonly memory?: PersistedDocument | undefined;
  /** Omitted for a standalone replica. */
  readonly peers?:
    | {
        readonly bus: Bus;
        readonly subjects: ClusterSubjects;
        readonly leadership?: Pick<LeaderElection, "term" | "leader"> | undefined;
      }
    | undefined;
}

export type ReloadableAlarmOptions = Pick<
  AlarmsOptions,
  "channels" | "rules" | "resolveAfterMs" | "groupWaitMs"
>;

/**
 * Monitors the mesh and sends alarm notifications. Every replica evaluates the whole mesh, shares its local problems
 * with its peers, and records the sent alarms, so that any replica can take over sending.
 */
export class AlarmMonitor {
  readonly #options: AlarmsOptions;
  readonly #topic: BroadcastTopic<AlarmsMessage>;
  readonly #tracker: AlarmTracker<MeshFacts>;
  readonly #collector: AlarmFactsCollector;
  readonly #traffic: TrafficIncidentMonitor;
  #incidents: readonly SharedIncident[] = [];
  readonly #missing = new MissingAgentTracker();
  readonly #sender: AlarmSenderElection;
  readonly #heard = new Map<
    string,
    {
      readonly atMs: number;
      readonly problems: readonly AlarmProblem[];
      readonly paths: readonly PathEvidence[];
      readonly losses: readonly LossEvidence[];
    }
  >();
  readonly #stopping = new AbortController();
  channels: readonly ChannelNotifier[] = [];
  /** The alarms sent by the previous sending replica, or by this replica before its restart. */
  #toldBefore: SharedAlarmState["told"];
  /** The serialized keys of the alarms that were last saved, used to skip redundant writes. */
  #saved = "";
  #ownProblems: readonly AlarmProblem[] = [];
  #hasPolled = false;
  /** Whether the state file lists service problems, and must therefore be rewritten when they end. */
  #hasSavedProblems = false;
  isSending = false;

  constructor(options: AlarmsOptions) {
    this.#options = options;
    this.#topic = new BroadcastTopic("alarms", alarmsSchema, {
      ...options,
      replicaId: options.plane.admin.replicaId,
    });
    const { plane, clock, rules: settings, resolveAfterMs } = options;
    this.#tracker = new AlarmTracker({ rules: ALARM_RULES, settings, resolveAfterMs });
    this.#traffic = new TrafficIncidentMonitor(plane, clock);
    this.#collector = new AlarmFactsCollector(plane, this.#traffic.health);
    this.#sender = new AlarmSenderElection(clock, options.peers?.leadership);
    this.reconfigure(options);
  }

  /** Applies new settings. Active alarms continue, and existing channels do not send them again. */
  reconfigure({
    rules: settings,
    resolveAfterMs,
    groupWaitMs,
    channels,
  }: ReloadableAlarmOptions): void {
    const { clock, log, name } = this.#options;
    this.#traffic.reconfigure(settings);
    this.#tracker.reconfigure({ rules: ALARM_RULES, settings, resolveAfterMs });
    const deps = { cluster: name, groupWaitMs, clock, log, told: () => this.#toldMore() };
    this.channels = channels.map((channel) => {
      const options = { ...deps, channel, signal: this.#stopping.signal };
      const added = new ChannelNotifier(options);
      return this.channels.find(({ key }) => key === added.key)?.reconfigure(options) ?? added;
    });
  }

  /** The alarms that each channel has sent. */
  get #told(): ReadonlyMap<string, readonly Alarm[]> {
    return new Map(this.channels.map(({ key, alarms }) => [key, alarms]));
  }

  /** The active alarms of the whole mesh. */
  get alarms(): Alarm[] {
    return this.#tracker.alarms;
  }

  get problems(): AlarmTracker<MeshFacts>["problems"] {
    // Before the first poll, evaluates the rules on demand so that an early reader misses no problem.
    return this.#hasPolled
      ? this.#tracker.problems
      : this.#tracker.preview(this.#evaluate().results);
  }

  /** Diagnoses the mesh as it is now, with the same facts, thresholds and causes as the alarms. */
  diagnose(question?: DiagnosisQuestion): Promise<Diagnosis> {
    const { facts, results } = this.#evaluate(question);
    const { channels, isSending } = this;
    const alarms = buildAlarmReport({
      problems: this.#tracker.preview(results),
      channels,
      isSending,
    });
    return diagnoseMesh(Object.assign(facts, { alarms }), question);
  }

  /** @returns a function that stops polling and aborts the deliveries in progress */
  start(): () => void {
    const { clock, memory } = this.#options;
    const kept = memory?.load();
    const saved = kept && decodeAlarms(kept);
    this.#toldBefore = saved?.told;
    this.#incidents = saved?.incidents ?? [];
    this.#hasSavedProblems = Boolean(
      saved?.incidents ?? saved?.unknownNames ?? saved?.emptyServices ?? saved?.firing,
    );
    this.#traffic.adoptUnknownNames(saved?.unknownNames);
    this.#traffic.adoptEmptyServices(saved?.emptyServices);
    if (this.#options.peers === undefined) {
      this.#traffic.adopt(this.#incidents);
      for (const alarm of saved?.firing ?? []) this.#tracker.restore(alarm, clock.nowMs());
    }
    const stopObserving = this.#traffic.start();
    const unsubscribe = this.#topic.subscribe((message) => this.#hear(fromAlarmsMessage(message)));
    const end = repeatEvery(clock, POLL_MS, () => this.#poll());
    return () => {
      end();
      this.#stopping.abort();
      unsubscribe();
      stopObserving();
    };
  }

  #poll(): void {
    const { clock, plane } = this.#options;
    const [nowMs, wallMs] = [clock.nowMs(), clock.wallMs()];
    this.#missing.poll(this.#collector.agents(), nowMs);
    // A running peer has reported by the first poll, and knows whether a saved incident has ended in the meantime.
    if (!this.#hasPolled && this.#heard.size === 0) this.#traffic.adopt(this.#incidents);
    for (const [replica, { atMs }] of this.#heard) {
      if (nowMs - atMs > HEARD_FOR_MS) this.#heard.delete(replica);
    }
    const { results, own } = this.#evaluate();
    this.#ownProblems = own;
    const sent = [...(this.#toldBefore?.values() ?? this.channels.map((one) => one.announced))];
    this.#tracker.observe(results, nowMs, wallMs, sent.flat());
    this.#hasPolled = true;
    const wasSending = this.isSending;
    this.isSending = this.#sender.shouldSend(plane.admin.cluster());
    if (this.isSending && !wasSending) this.#takeOver(nowMs);
    this.#pollIncidents();
    // A replica that just stopped being the sender shares its sent alarms again, in case the new sender missed some.
    this.#share(this.isSending || wasSending);
    if (!this.isSending) return;
    const { alarms, found } = this.#tracker;
    for (const channel of this.channels) channel.update(alarms, found);
  }

  /** @returns in `results` the problems of the whole mesh, and in `own` those that only this replica can see */
  #evaluate(question?: DiagnosisQuestion): {
    facts: ReplicaFacts;
    results: AlarmRuleResults;
    own: AlarmProblem[];
  } {
    const peers = [...this.#heard.values()];
    const heard = peers.flatMap((one) => one.problems);
    const frozen = heard.filter(({ rule }) => rule === "expiry-frozen");
    const facts = this.#collector.facts(
      this.#missing.list(),
      frozen.map(({ subject }) => subject),
      peers.flatMap(({ paths }) => paths),
      peers.flatMap(({ losses }) => losses),
    );
    // The advice of each rule must address the replica as the asking command does.
    if (question?.serverAddress)
      Object.assign(facts, {
        target: { ...facts.target, address: question.serverAddress, flags: question.commandFlags },
      });
    const { problems, unjudged } = this.#tracker.judge(facts);
    const own = problems.filter(({ rule }) => OWN_RULES.has(rule));
    return {
      facts,
      own,
      results: { problems: withCauses([...problems, ...heard], facts), unjudged },
    };
  }

  #pollIncidents(): void {
    this.#incidents = this.#traffic.poll();
    const hasProblems = [
      this.#incidents,
      this.#traffic.unknownNames(),
      this.#traffic.emptyServices(),
      this.#alarmsToSave,
    ].some(({ length }) => length > 0);
    if (hasProblems || this.#hasSavedProblems) this.#save(this.#toldBefore ?? this.#told);
    this.#hasSavedProblems = hasProblems;
  }

  /** A standalone server continues its service alarms after a restart. In a cluster, the peers keep them firing. */
  get #alarmsToSave(): Alarm[] {
    if (this.#options.peers !== undefined) return [];
    return this.alarms.filter(({ rule }) => isServiceAlarm(rule));
  }

  /** Adopts the previous sender's alarms when this replica becomes the sender. */
  #takeOver(nowMs: number): void {
    if (this.#toldBefore === undefined) return;
    for (const channel of this.channels) channel.forget();
    this.#adopt(this.#toldBefore, nowMs);
    this.#toldBefore = undefined;
  }

  #adopt(told: ReadonlyMap<string, readonly Alarm[]>, nowMs: number): void {
    const sent = this.channels.flatMap((channel) =>
      channel.adopt(told.get(channel.key) ?? told.get(channel.name) ?? []),
    );
    // A channel may still have an alarm that was replaced at the others.
    for (const alarm of latestByKey(sent).values()) this.#tracker.adopt(alarm, nowMs);
  }

  #hear({
    replica,
    problems,
    told,
    incidents,
    unknownNames,
    emptyServices,
    paths = [],
    losses = [],
    ...agents
  }: SharedAlarmState): void {
    const nowMs = this.#options.clock.nowMs();
    this.#heard.set(replica, { atMs: nowMs, problems, paths, losses });
    this.#traffic.adopt(incidents ?? []);
    this.#traffic.adoptUnknownNames(unknownNames);
    this.#traffic.adoptEmptyServices(emptyServices);
    this.#missing.applyPeerReport(agents, nowMs);
    if (told === undefined) return;
    if (this.isSending) this.#adopt(told, nowMs);
    else this.#toldBefore = told;
    this.#save(this.isSending ? this.#told : told);
  }

  #toldMore(): void {
    this.#share(true);
    this.#save(this.#told);
  }

  #save(told: ReadonlyMap<string, readonly Alarm[]>): void {
    const { memory, log } = this.#options;
    const incidents = this.#incidents;
    const unknownNames = this.#traffic.unknownNames();
    const emptyServices = this.#traffic.emptyServices();
    const firing = this.#alarmsToSave;
    const versionOf = (alarm: Alarm) => [alarmKey(alarm), alarm.startedAtMs, alarm.severity];
    const keys = JSON.stringify([
      firing.map(versionOf),
      [...unknownNames, ...emptyServices].map((one) => [
        one.name,
        Math.floor(one.lastCallAtMs / RECURRING_SAVE_MS),
      ]),
      Array.from(told, ([name, alarms]) => [name, alarms.map(versionOf)]),
      incidents.map((one) => [
        one.service,
        one.symptom,
        Math.floor(
          one.lastFailureAtMs /
            (one.usualPauseMs === undefined ? INCIDENT_SAVE_MS : RECURRING_SAVE_MS),
        ),
      ]),
    ]);
    if (memory === undefined || keys === this.#saved) return;
    this.#saved = keys;
    const body = jsonBytes(
      toAlarmsMessage({ ...NOTHING, told, incidents, unknownNames, emptyServices, firing }),
    );
    memory.save(body).catch((error: unknown) => {
      log.warn(
        { err: error },
        "cannot save which alarms were sent, so a restart will send them again",
      );
    });
  }

  #share(isTelling: boolean): void {
    const { peers, plane, clock } = this.#options;
    if (peers === undefined) return;
    const replica = plane.admin.replicaId;
    const message = toAlarmsMessage({
      replica,
      problems: this.#ownProblems,
      incidents: this.#incidents,
      emptyServices: this.#traffic.emptyServices(),
      unknownNames: this.#traffic.unknownNames(),
      paths: this.#traffic.health.paths.read(clock.nowMs()),
      losses: this.#traffic.health.losses.read(clock.nowMs()),
      ...this.#missing.report(clock.nowMs()),
      ...(isTelling && { told: this.#told }),
    });
    // Replicas of 0.4.0 take an empty list as news that no incident is open, and a missing list as no news.
    this.#topic.publish({ incidents: [], ...message });
  }
}
