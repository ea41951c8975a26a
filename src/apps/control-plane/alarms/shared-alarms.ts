import { z } from "zod";
import type { PathEvidence } from "../../../telemetry/core/health/machine-paths.ts";
import type { LossEvidence } from "../../../telemetry/core/health/packet-losses.ts";
import { fromJsonBytes } from "../topic.ts";
import { type Alarm, type AlarmProblem, alarmKey, latestByKey } from "./core/alarm.ts";
import type { MissingAgentsReport } from "./core/missing-agents.ts";
import { sharedLossSchema, sharedPathSchema } from "./shared-paths.ts";
import {
  type SharedIncident,
  type SharedUnknownName,
  sharedIncidentSchema,
  sharedUnknownNameSchema,
} from "./traffic-incidents.ts";

/** Keeps a message well below NATS's size limit. Alarms over this count may be resent after a leader change. */
const MAX_ITEMS = 200;

const problem = z.object({
  rule: z.string(),
  subject: z.string(),
  what: z.string(),
  fix: z.string(),
});

const alarm = problem.extend({
  severity: z.enum(["error", "warning"]),
  why: z.string(),
  startedAtMs: z.number(),
  operations: z.array(z.string()).readonly().optional(),
});

export const alarmsSchema = z.object({
  replica: z.string(),
  problems: z.array(problem),
  missing: z.array(z.string()),
  present: z.array(z.string()),
  departed: z.array(z.object({ id: z.string(), agoMs: z.number() })).optional(),
  incidents: z.array(sharedIncidentSchema).optional(),
  unknownNames: z.array(sharedUnknownNameSchema).optional(),
  emptyServices: z.array(sharedUnknownNameSchema).optional(),
  firing: z.array(alarm).optional(),
  paths: z.array(sharedPathSchema).optional(),
  losses: z.array(sharedLossSchema).optional(),
  alarms: z.array(alarm),
  told: z.record(z.string(), z.array(z.string())).optional(),
  /** For each channel, the alarms that it has sent in place of their replacements in `alarms`. */
  outdated: z.record(z.string(), z.array(alarm)).optional(),
});

export interface SharedAlarmState extends MissingAgentsReport {
  readonly replica: string;
  /** Problems that only this replica sees. */
  readonly problems: readonly AlarmProblem[];
  readonly incidents?: readonly SharedIncident[] | undefined;
  readonly unknownNames?: readonly SharedUnknownName[] | undefined;
  readonly emptyServices?: readonly SharedUnknownName[] | undefined;
  readonly paths?: readonly PathEvidence[] | undefined;
  readonly losses?: readonly LossEvidence[] | undefined;
  /** The active alarms about services, whether or not a channel has sent them. Only the state file has this field. */
  readonly firing?: readonly Alarm[] | undefined;
  /** The alarms that each channel has sent. Only the sending replica sets this field. */
  readonly told?: ReadonlyMap<string, readonly Alarm[]>;
}

export type AlarmsMessage = z.infer<typeof alarmsSchema>;

export function toAlarmsMessage({
  told,
  incidents = [],
  unknownNames = [],
  emptyServices = [],
  firing = [],
  paths = [],
  losses = [],
  ...shared
}: SharedAlarmState): AlarmsMessage {
  const alarms = latestByKey([...(told?.values() ?? [])].flat());
  const outdated = [...(told ?? [])].flatMap(([name, ones]) => {
    const old = ones.filter((one) => one.startedAtMs !== alarms.get(alarmKey(one))?.startedAtMs);
    return old.length === 0 ? [] : [[name, old.slice(0, MAX_ITEMS)] as const];
  });
  const keys = told && Array.from(told, ([name, ones]) => [name, ones.map(alarmKey)]);
  return {
    replica: shared.replica,
    problems: shared.problems.slice(0, MAX_ITEMS),
    missing: shared.missing.slice(0, MAX_ITEMS),
    present: shared.present.slice(0, MAX_ITEMS),
    ...(shared.departed.length > 0 && { departed: shared.departed.slice(0, MAX_ITEMS) }),
    ...(incidents.length > 0 && { incidents: incidents.slice(0, MAX_ITEMS) }),
    ...(unknownNames.length > 0 && { unknownNames: [...unknownNames] }),
    ...(emptyServices.length > 0 && { emptyServices: emptyServices.slice(0, MAX_ITEMS) }),
    ...(firing.length > 0 && { firing: firing.slice(0, MAX_ITEMS) }),
    ...(paths.length > 0 && { paths: [...paths] }),
    ...(losses.length > 0 && { losses: [...losses] }),
    alarms: [...alarms.values()].slice(0, MAX_ITEMS),
    ...(keys && { told: Object.fromEntries(keys) }),
    ...(outdated.length > 0 && { outdated: Object.fromEntries(outdated) }),
  };
}

/** Decodes the state file `alarms`. @returns `undefined` if the file is corrupt or has another version */
export function decodeAlarms(bytes: Uint8Array): SharedAlarmState | undefined {
  const message = fromJsonBytes(alarmsSchema, bytes);
  return message && fromAlarmsMessage(message);
}

export function fromAlarmsMessage({
  alarms,
  told,
  outdated = {},
  departed = [],
  ...rest
}: AlarmsMessage): SharedAlarmState {
  const shared = { ...rest, departed };
  if (told === undefined) return shared;
  const lists = Object.entries(told).map(([name, keys]): [string, Alarm[]] => {
    const byKey = new Map(
      [...alarms, ...(outdated[name] ?? [])].map((one) => [alarmKey(one), one]),
    );
    return [name, keys.flatMap((key) => byKey.get(key) ?? [])];
  });
  return { ...shared, told: new Map(lists) };
}
