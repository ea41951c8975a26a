import { ALWAYS_MAX_DELAY, Backoff } from "../../../shared/core/backoff.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import type { AlarmChannel, SendResult } from "./alarm-channel.ts";
import { type Alarm, type AlarmNotice, alarmKey } from "./core/alarm.ts";

const RETRY = { baseMs: 5_000, capMs: 300_000 };

/** An attempt may take minutes. After this long it is reported as a problem, although it continues. */
const SLOW_AFTER_MS = 30_000;

/** The most dropped alarms that one log line names. */
const MAX_NAMED = 20;

export interface ChannelNotifierOptions {
  readonly channel: AlarmChannel;
  readonly cluster: string;
  /** How long the first alarm is delayed, so that related alarms are grouped into one message. */
  readonly groupWaitMs: number;
  readonly clock: Clock;
  readonly log: Log;
  /** Aborts the attempt in progress when the replica stops. */
  readonly signal?: AbortSignal;
  /** Called after each notification that was sent successfully. */
  readonly told: () => void;
}

/**
 * Notifies one channel when the active alarms differ from the alarms already sent. An undelivered alarm is included in
 * the next attempt, unless it has resolved by then.
 */
export class ChannelNotifier {
  #options: ChannelNotifierOptions;
  #told: ReadonlyMap<string, Alarm> = new Map();
  #changedAtMs: number | undefined;
  #notBeforeMs = 0;
  #sendingSinceMs: number | undefined;
  #sending: readonly Alarm[] = [];
  /** The keys of the alarms that are waiting for the receiver, rather than for the grouping delay. */
  readonly #undelivered = new Set<string>();
  readonly #backoff = new Backoff(ALWAYS_MAX_DELAY, RETRY);
  sentCount = 0;
  failedCount = 0;
  /** The number of alarms that were resolved before they could be delivered. */
  droppedCount = 0;
  problem = "";

  constructor(options: ChannelNotifierOptions) {
    this.#options = options;
  }

  /** Applies new options and keeps the sent alarms. Skips the retry delay, because the options may fix a failure. */
  reconfigure(options: ChannelNotifierOptions): this {
    this.#options = options;
    this.#notBeforeMs = 0;
    return this;
  }

  get name(): string {
    return this.#options.channel.name;
  }

  /** A key that identifies this notifier among all channels and recipients. */
  get key(): string {
    const { name, recipient } = this.#options.channel;
    return recipient === undefined ? name : `${name} ${recipient}`;
  }

  get alarms(): Alarm[] {
    return [...this.#told.values()];
  }

  /** The alarms that the receiver has got, or is getting. */
  get announced(): Alarm[] {
    return [...this.alarms, ...this.#sending];
  }

  /**
   * Marks alarms that another replica sent as already sent.
   * @returns those that this replica has not sent, or has sent with an earlier start
   */
  adopt(alarms: readonly Alarm[]): Alarm[] {
    const news = alarms.filter((alarm) => this.#isNews(alarm));
    this.#told = byKey([...this.alarms, ...news]);
    return news;
  }

  /** Forgets which alarms were sent, because that record is outdated once another replica has been the sender. */
  forget(): void {
    this.#told = new Map();
    this.#undelivered.clear();
  }

  /**
   * Notifies the channel of started and resolved alarms, after the grouping delay and any retry delay.
   * @param found the alarms whose problem still exists; only these are announced as new
   */
  update(present: readonly Alarm[], found: readonly Alarm[]): void {
    const { channel, clock, groupWaitMs } = this.#options;
    const nowMs = clock.nowMs();
    const ours = (alarms: readonly Alarm[]) =>
      alarms.filter(({ severity }) => isFor(channel, severity));
    const wanted = byKey(ours(present));
    const started = ours(found).filter((alarm) => this.#isNews(alarm));
    if (this.#sendingSinceMs !== undefined || this.#backoff.failures > 0)
      this.#noteUndelivered(started);
    if (this.#sendingSinceMs !== undefined) {
      if (nowMs - this.#sendingSinceMs >= SLOW_AFTER_MS) this.#reportSlowReceiver();
      return;
    }
    this.#countDropped(wanted);
    const resolved = this.alarms.filter((alarm) => !wanted.has(alarmKey(alarm)));
    if (started.length + resolved.length === 0) {
      this.#changedAtMs = undefined;
      return;
    }
    this.#changedAtMs ??= nowMs;
    if (nowMs < Math.max(this.#changedAtMs + groupWaitMs, this.#notBeforeMs)) return;
    const news = byKey(started);
    const ongoing = this.alarms.filter(
      (alarm) => wanted.has(alarmKey(alarm)) && !news.has(alarmKey(alarm)),
    );
    const { cluster } = this.#options;
    const whole = { cluster, wallMs: clock.wallMs(), started, resolved, ongoing };
    const notice = fittingPart(whole, channel);
    this.#noteUndelivered(started);
    const replaced = notice.started.flatMap((alarm) => this.#told.get(alarmKey(alarm)) ?? []);
    void this.#send({ ...notice, replaced }, notice === whole);
  }

  #isNews(alarm: Alarm): boolean {
    const told = this.#told.get(alarmKey(alarm));
    return told === undefined || alarm.startedAtMs > told.startedAtMs;
  }

  #noteUndelivered(alarms: readonly Alarm[]): void {
    for (const alarm of alarms) this.#undelivered.add(alarmKey(alarm));
  }

  #countDropped(active: ReadonlyMap<string, Alarm>): void {
    for (const key of this.#told.keys()) this.#undelivered.delete(key);
    const dropped = [...this.#undelivered].filter((key) => !active.has(key));
    if (dropped.length === 0) return;
    for (const key of dropped) this.#undelivered.delete(key);
    this.droppedCount += dropped.length;
    this.#options.log.warn(
      { channel: this.key, count: dropped.length, alarms: dropped.slice(0, MAX_NAMED) },
      "alarms were dropped, because they were resolved before they could be delivered",
    );
  }

  #reportSlowReceiver(): void {
    if (this.problem !== "") return;
    this.problem = `the receiver has not confirmed a notification within ${SLOW_AFTER_MS / 1_000} s`;
    this.#options.log.warn({ channel: this.name }, `alarms are delayed: ${this.problem}`);
  }

  async #send(notice: AlarmNotice, isWhole: boolean): Promise<void> {
    const { channel, clock, log, signal } = this.#options;
    this.#sendingSinceMs = clock.nowMs();
    this.#sending = notice.started;
    const result = await channel.send(notice, signal);
    this.#sending = [];
    this.#sendingSinceMs = undefined;
    if (result.isSent) this.#sent(notice, isWhole);
    else if (signal?.aborted)
      log.warn({ channel: this.name }, "the replica stopped before a notification was confirmed");
    else this.#failed(result);
  }

  #sent({ started, resolved }: AlarmNotice, isWhole: boolean): void {
    const { log, told } = this.#options;
    if (this.#backoff.failures > 0) log.info({ channel: this.name }, "alarms can be sent again");
    const ended = byKey(resolved);
    this.#told = byKey([...this.alarms.filter((alarm) => !ended.has(alarmKey(alarm))), ...started]);
    // If only some alarms were sent, the rest follow at the next poll without another grouping delay.
    if (isWhole) this.#changedAtMs = undefined;
    this.#backoff.reset();
    this.sentCount++;
    this.problem = "";
    told();
  }

  #failed({ problem, retryAfterMs = 0 }: Extract<SendResult, { isSent: false }>): void {
    const { clock, log } = this.#options;
    if (this.#backoff.failures === 0) {
      log.error({ channel: this.name }, `alarms cannot be sent and will be retried: ${problem}`);
    }
    const waitMs = Math.max(this.#backoff.nextMs(), Math.min(retryAfterMs, RETRY.capMs));
    this.#notBeforeMs = clock.nowMs() + waitMs;
    this.failedCount++;
    this.problem = problem;
  }
}

/** Trims a notice to the changes that fit into one message (at least one), preferring new alarms. */
function fittingPart(whole: AlarmNotice, { fits }: AlarmChannel): AlarmNotice {
  if (fits === undefined || fits(whole)) return whole;
  const { started, resolved } = whole;
  const first = (count: number): AlarmNotice => ({
    ...whole,
    started: started.slice(0, count),
    resolved: resolved.slice(0, Math.max(0, count - started.length)),
  });
  let count = 1;
  while (count < started.length + resolved.length && fits(first(count + 1))) count++;
  return count < started.length + resolved.length ? first(count) : whole;
}

function isFor(channel: AlarmChannel, severity: Alarm["severity"]): boolean {
  return severity === "error" || channel.severity === "warning";
}

function byKey(alarms: readonly Alarm[]): ReadonlyMap<string, Alarm> {
  return new Map(alarms.map((alarm) => [alarmKey(alarm), alarm]));
}
