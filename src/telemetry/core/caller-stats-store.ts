import { type ServiceKey, serviceKey } from "../../shared/core/names.ts";
import { BoundedTable, type OnRowDropped, type RowDropsOf } from "./bounded-table.ts";
import { ANY_REQUEST, withCalledMethod } from "./called-methods.ts";
import { type CallerTraffic, type InboundTraffic, MAX_TRACKED_CALLERS } from "./traffic-report.ts";

/** How long an idle caller is remembered: long enough to include a weekly job. */
const FORGET_AFTER_MS = 8 * 24 * 3_600_000;

/** One caller of a service, with its counts since this replica started. */
export interface SeenCaller extends CallerTraffic {
  readonly seenAtMs: number;
  /** When a request or an open connection of this caller was last allowed. */
  readonly allowedAtMs: number | undefined;
}

type Writable<Row> = { -readonly [Name in keyof Row]: Row[Name] };

interface Entry {
  /** Identified callers have their own table, so that a flood of anonymous addresses cannot evict them. */
  readonly identified: BoundedTable<Writable<SeenCaller>>;
  readonly anonymous: BoundedTable<Writable<SeenCaller>>;
}

/** The callers of each service, as the inbound ports of its instances see them. */
export class CallerStatsStore {
  readonly #services = new Map<ServiceKey, Entry>();
  readonly #dropsOf: RowDropsOf | undefined;

  constructor(dropsOf?: RowDropsOf) {
    this.#dropsOf = dropsOf;
  }

  record(traffic: InboundTraffic, nowMs: number): void {
    const { namespace, service, callers } = traffic;
    if (callers.length === 0) return;
    const key = serviceKey(namespace, service);
    const entry = this.#services.getOrInsertComputed(key, () => newEntry(this.#dropsOf?.(key)));
    for (const caller of callers) recordCaller(entry, caller, nowMs);
  }

  callersOf(key: ServiceKey): SeenCaller[] {
    const { identified, anonymous } = this.#services.get(key) ?? newEntry();
    return [...identified.rows(), ...anonymous.rows()];
  }

  forgetSilent(nowMs: number, exists: (key: ServiceKey) => boolean): void {
    for (const [key, { identified, anonymous }] of this.#services) {
      if (!exists(key)) this.#services.delete(key);
      for (const rows of [identified, anonymous]) rows.expire(nowMs - FORGET_AFTER_MS);
    }
  }
}

export type CallerSum = Writable<CallerTraffic>;

export function newCallerSum({ id, address }: CallerTraffic): CallerSum {
  return { id, address, allowed: 0, refused: 0, audited: 0 };
}

export function addCallerCounts(sum: CallerSum, more: CallerTraffic): void {
  sum.allowed += more.allowed;
  sum.refused += more.refused;
  sum.audited += more.audited;
  const unnamed = wasAllowed(more) ? [ANY_REQUEST] : [];
  const paths = more.grpcPaths?.length ? more.grpcPaths : unnamed;
  sum.grpcPaths = paths.reduce(withCalledMethod, sum.grpcPaths ?? []);
}

/** A row without counts stands for open connections. */
function wasAllowed({ allowed, refused }: CallerTraffic): boolean {
  return allowed > 0 || refused === 0;
}

function recordCaller(entry: Entry, caller: CallerTraffic, nowMs: number): void {
  const { id, address } = caller;
  const newRow = (): SeenCaller => ({
    ...newCallerSum(caller),
    seenAtMs: nowMs,
    allowedAtMs: undefined,
  });
  const row = (id === "" ? entry.anonymous : entry.identified).use(id || address, newRow, nowMs);
  if (row === undefined) return;
  addCallerCounts(row, caller);
  row.seenAtMs = nowMs;
  if (wasAllowed(caller)) row.allowedAtMs = nowMs;
}

function newEntry(onDropped?: OnRowDropped): Entry {
  return {
    identified: new BoundedTable(MAX_TRACKED_CALLERS, "evict", onDropped),
    anonymous: new BoundedTable(MAX_TRACKED_CALLERS, "evict", onDropped),
  };
}
