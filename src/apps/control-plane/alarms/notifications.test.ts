/** Judges the tracker and the notifiers together, by what the receivers of two webhooks get. */
import { expect, test } from "vitest";
import { quietLog } from "../../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import { seededRandom } from "../../../../test/support/determinism/seeded-random.ts";
import { ChannelNotifier } from "./channel-notifier.ts";
import type { AlarmNotice, AlarmProblem, AlarmSeverity } from "./core/alarm.ts";
import { AlarmTracker } from "./core/alarm-tracker.ts";
import { alertmanagerBody } from "./io/webhook.ts";
import { alarmsSchema, fromAlarmsMessage, toAlarmsMessage } from "./shared-alarms.ts";

const RULES = (["errors", "hangs", "stale"] as const).map((id) => ({
  id,
  severity: id === "errors" ? ("error" as const) : ("warning" as const),
  why: "",
  forMs: 60_000,
  find: () => [],
}));

/** @param name the rule and the subject */
function aProblem(name: string, more: { causedBy?: string; of?: string[] } = {}): AlarmProblem {
  const [rule = "", subject = ""] = name.split(" ");
  const { causedBy, of } = more;
  const figures = { share: 1, operation: "", cause: "", durationMs: 0, sinceLastFailureMs: 0 };
  const evidence = { ...figures, operations: of?.map((one) => ({ name: one, share: 1 })) };
  return {
    rule,
    subject,
    what: of?.join() ?? "all",
    fix: "",
    evidence,
    ...(causedBy && { causedBy }),
  };
}

interface Alert {
  readonly status: string;
  readonly fingerprint: string;
  readonly startsAt: string;
  readonly labels: { alertname: string; subject: string; severity: string };
  readonly annotations: { summary: string };
}

const nameOf = ({ labels }: Alert): string => `${labels.alertname} ${labels.subject}`;

class Receiver {
  readonly name = "webhook";
  readonly severity: AlarmSeverity;
  /** The firing alerts, by the pair that the manual names as their identity. */
  readonly byPair = new Map<string, Alert>();
  /** The firing alerts, as a receiver that ignores `startsAt` sees them. */
  readonly byFingerprint = new Map<string, Alert>();
  readonly starts: string[] = [];
  readonly relabelled: string[] = [];
  messageCount = 0;

  constructor(severity: AlarmSeverity) {
    this.severity = severity;
  }

  get firing(): string[] {
    return [...this.byFingerprint.values()].map(nameOf);
  }

  async send(notice: AlarmNotice): Promise<{ isSent: true }> {
    this.messageCount++;
    const before = new Map(this.byFingerprint);
    for (const alert of JSON.parse(alertmanagerBody(notice)).alerts as Alert[]) {
      const { fingerprint, labels, annotations } = alert;
      const pair = `${fingerprint} ${alert.startsAt}`;
      if ((before.get(fingerprint) ?? alert).labels.severity !== labels.severity)
        this.relabelled.push(nameOf(alert));
      if (alert.status === "resolved") {
        this.byPair.delete(pair);
        this.byFingerprint.delete(fingerprint);
        continue;
      }
      if (!this.byPair.has(pair))
        this.starts.push(`${labels.severity}: ${nameOf(alert)} ${annotations.summary}`);
      this.byPair.set(pair, alert);
      this.byFingerprint.set(fingerprint, alert);
    }
    return { isSent: true };
  }
}

class Sender {
  readonly chat = new Receiver("warning");
  readonly pager = new Receiver("error");
  readonly #clock = new FakeClock();
  #tracker = Sender.#newTracker();
  readonly #notifiers = [this.chat, this.pager].map((channel) => {
    const options = { cluster: "weir", groupWaitMs: 10_000, log: quietLog, told() {} };
    return new ChannelNotifier({ ...options, channel, clock: this.#clock });
  });

  static #newTracker(): AlarmTracker<unknown> {
    return new AlarmTracker({ rules: RULES, settings: {}, resolveAfterMs: 60_000 });
  }

  async run(seconds: number, problems: readonly AlarmProblem[], unjudged: string[] = []) {
    for (let passed = 0; passed < seconds; passed += 5) {
      const sent = this.#notifiers.flatMap(({ announced }) => announced);
      this.#tracker.observe(
        { problems, unjudged },
        this.#clock.nowMs(),
        this.#clock.wallMs(),
        sent,
      );
      for (const one of this.#notifiers) one.update(this.#tracker.alarms, this.#tracker.found);
      for (let i = 0; i < 3; i++) await null;
      this.#clock.advance(5_000);
    }
  }

  restart(): void {
    this.#tracker = Sender.#newTracker();
    for (const alarm of this.#notifiers.flatMap(({ alarms }) => alarms))
      this.#tracker.adopt(alarm, this.#clock.nowMs());
  }
}

const VICTIM = aProblem("errors web", { causedBy: "hangs pay" });

test.each([0, 5])(
  "a warning that begins %i s before its victim's error is the only alarm",
  async (lead) => {
    const sender = new Sender();
    await sender.run(lead, [aProblem("hangs pay")]);
    await sender.run(120, [aProblem("hangs pay"), VICTIM]);
    expect(sender.chat.starts).toEqual(["error: hangs pay all"]);
    expect(sender.pager.starts).toEqual(["error: hangs pay all"]);
  },
);

test("a cause that was sent as an error stays an error when it spreads", async () => {
  const sender = new Sender();
  await sender.run(20, [aProblem("errors web")]);
  await sender.run(100, [aProblem("hangs pay", { of: ["Pay"] }), VICTIM]);
  await sender.run(120, [aProblem("hangs pay"), VICTIM]);
  expect(sender.pager.starts).toEqual(["error: hangs pay Pay", "error: hangs pay all"]);
  expect([sender.pager.firing, sender.pager.byPair.size]).toEqual([["hangs pay"], 1]);
});

test("each further failing operation is sent once, also across a restart", async () => {
  const sender = new Sender();
  await sender.run(3_600, [aProblem("errors pay", { of: ["Export"] })]);
  await sender.run(600, [aProblem("errors pay", { of: ["Pay", "Export"] })]);
  sender.restart();
  await sender.run(600, [aProblem("errors pay", { of: ["Export", "Pay"] })]);
  await sender.run(600, [aProblem("errors pay", { of: ["Export"] })]);
  expect(sender.pager.starts).toEqual(["error: errors pay Export", "error: errors pay Pay,Export"]);
  await sender.run(120, [aProblem("errors pay", { of: ["Pay", "Export"] })]);
  expect(sender.pager.starts).toHaveLength(3);
});

test("an outage that shrinks to one operation is not sent again", async () => {
  const sender = new Sender();
  await sender.run(120, [aProblem("errors pay")]);
  await sender.run(600, [aProblem("errors pay", { of: ["Pay"] })]);
  expect(sender.pager.starts).toEqual(["error: errors pay all"]);
});

test("a further operation is sent in place of a victim that fires just before it", async () => {
  const sender = new Sender();
  const old = aProblem("errors pay", { of: ["Export"] });
  await sender.run(3_600, [old]);
  await sender.run(20, [old, aProblem("errors web")]);
  const victim = aProblem("errors web", { causedBy: "errors pay" });
  await sender.run(120, [aProblem("errors pay", { of: ["Pay", "Export"] }), victim]);
  expect(sender.chat.starts).toEqual(["error: errors pay Export", "error: errors pay Pay,Export"]);
});

test("a resolved cause does not return while its effect is paused", async () => {
  const sender = new Sender();
  await sender.run(120, [
    aProblem("errors pay"),
    aProblem("stale agent", { causedBy: "errors pay" }),
  ]);
  await sender.run(300, [], ["stale"]);
  expect(sender.chat.starts).toEqual(["error: errors pay all", "warning: stale agent all"]);
  expect([sender.chat.firing, sender.chat.messageCount]).toEqual([["stale agent"], 2]);
});

test("replicas learn which channel still has a replaced alarm", () => {
  const text = { rule: "errors", subject: "pay", what: "", fix: "", why: "" };
  const first = { ...text, severity: "error", startedAtMs: 1, operations: ["Pay"] } as const;
  const told = new Map([
    ["webhook", [{ ...first, startedAtMs: 2, operations: ["Export", "Pay"] }]],
    ["sms", [first]],
  ]);
  const nothing = { replica: "", problems: [], missing: [], present: [], departed: [] };
  const message = JSON.stringify(toAlarmsMessage({ ...nothing, told }));
  expect(fromAlarmsMessage(alarmsSchema.parse(JSON.parse(message))).told).toEqual(told);
});

/** Within this time, every delay that the manual names has passed: to fire, to resolve and to group. */
const SETTLED_S = 180;

function aPhase(random: () => number) {
  const pick = <T>(...options: T[]): T => options[Math.floor(random() * options.length)] as T;
  const cause = pick("hangs pay", "hangs pay", "errors pay", undefined);
  const of = pick(undefined, ["Export"], ["Pay"], ["Pay", "Export"]);
  const unjudged = pick([], [], ["stale"]);
  const effects = ["errors web", "hangs api", "stale agent"]
    .filter(() => random() < 0.5)
    .map((name) => aProblem(name, cause && random() < 0.8 ? { causedBy: cause } : {}))
    .filter(({ rule }) => !unjudged.includes(rule));
  const problems = cause ? [aProblem(cause, of && { of }), ...effects] : effects;
  return { problems, unjudged, seconds: pick(5, 15, 55, 60, 70, 130, 400) };
}

/** Polls once at a time, and fails if a receiver's alert is resolved although its problem was just found. */
async function runWatched(sender: Sender, phase: ReturnType<typeof aPhase>, label: string) {
  const { problems, unjudged, seconds } = phase;
  const names = problems.map(({ rule, subject }) => `${rule} ${subject}`);
  const receivers = [sender.chat, sender.pager];
  const counts = () => receivers.map(({ messageCount }) => messageCount);
  let settledCounts = counts();
  for (let passed = 0; passed < seconds; passed += 5) {
    const before = receivers.map(({ firing }) => firing.filter((name) => names.includes(name)));
    await sender.run(5, problems, unjudged);
    const lost = receivers.flatMap(({ firing }, i) =>
      before[i]?.filter((one) => !firing.includes(one)),
    );
    // A resolution that was already waiting for the grouping delay may still arrive.
    if (passed > 15 && lost.length > 0)
      expect.fail(`${label}: ${lost} was resolved while it lasted`);
    if (passed <= SETTLED_S) settledCounts = counts();
  }
  expect(counts(), `${label}: messages under constant input`).toEqual(settledCounts);
}

test("in random incidents, receivers hear of lasting problems, never of a false end, and of every end", async () => {
  for (let seed = 1; seed <= 80; seed++) {
    const [random, sender] = [seededRandom(seed), new Sender()];
    const { chat, pager } = sender;
    for (let step = 0; step < 12; step++) {
      const [phase, label] = [aPhase(random), `seed ${seed}, phase ${step}`];
      await runWatched(sender, phase, label);
      if (phase.seconds < SETTLED_S) continue;
      if (phase.problems.length > 0) expect(chat.firing, label).not.toEqual([]);
      if (phase.problems.some(({ rule }) => rule === "errors"))
        expect(pager.firing, label).not.toEqual([]);
    }
    await sender.run(SETTLED_S, []);
    expect([...chat.byPair.keys(), ...pager.byPair.keys()], `seed ${seed}`).toEqual([]);
    expect(chat.relabelled, `seed ${seed}`).toEqual([]);
  }
});
