import { type ServiceKey, serviceKey } from "../model/names.ts";
import type { CallerTraffic, ServiceTraffic } from "./traffic-report.ts";

/** Long enough to see a job that runs once a week. */
const FORGET_AFTER_MS = 8 * 24 * 3_600_000;

/** Agents repeat an open port every few seconds. */
const FORGET_PORT_AFTER_MS = 20_000;

/** Of callers with an identity, of those without, and of open ports, for each service. The least recent give way. */
const MAX_ROWS = 1_000;

/** One caller of a service, with its counts since this replica started. */
export interface SeenCaller extends CallerTraffic {
  readonly seenAtMs: number;
  /** When a request or an open connection of it was last allowed. */
  readonly allowedAtMs: number | undefined;
}

interface Entry {
  /** Apart, so that a flood of addresses cannot displace identities. */
  readonly identified: Map<string, SeenCaller>;
  readonly anonymous: Map<string, SeenCaller>;
  readonly openPorts: Map<string, number>;
}

/** The callers of each service, as the inbound ports of its instances see them. */
export class CallerStatsStore {
  readonly #services = new Map<ServiceKey, Entry>();

  record(traffic: ServiceTraffic, nowMs: number): void {
    const { namespace, service, callers = [], openPorts = [] } = traffic;
    if (callers.length + openPorts.length === 0) return;
    const key = serviceKey(namespace, service);
    const entry = this.#services.get(key) ?? newEntry();
    this.#services.set(key, entry);
    for (const port of openPorts) touch(entry.openPorts, port, nowMs);
    for (const caller of callers) {
      const { id, address, allowed, refused } = caller;
      const rows = id === "" ? entry.anonymous : entry.identified;
      const former = rows.get(id || address);
      const allowedAtMs = allowed > 0 || refused === 0 ? nowMs : former?.allowedAtMs;
      touch(rows, id || address, { ...sumOfCallers(former, caller), seenAtMs: nowMs, allowedAtMs });
    }
  }

  callersOf(key: ServiceKey): SeenCaller[] {
    const { identified, anonymous } = this.#services.get(key) ?? newEntry();
    return [...identified.values(), ...anonymous.values()];
  }

  openPortsOf(key: ServiceKey, nowMs: number): string[] {
    const ports = [...(this.#services.get(key)?.openPorts ?? [])];
    return ports.filter(([, atMs]) => nowMs - atMs < FORGET_PORT_AFTER_MS).map(([port]) => port);
  }

  forgetSilent(nowMs: number, exists: (key: ServiceKey) => boolean): void {
    for (const [key, { identified, anonymous }] of this.#services) {
      if (!exists(key)) this.#services.delete(key);
      for (const rows of [identified, anonymous])
        for (const [name, { seenAtMs }] of rows)
          if (nowMs - seenAtMs > FORGET_AFTER_MS) rows.delete(name);
    }
  }
}

export function sumOfCallers(
  former: CallerTraffic | undefined,
  { id, address, allowed, refused, audited }: CallerTraffic,
): CallerTraffic {
  return {
    id,
    address,
    allowed: allowed + (former?.allowed ?? 0),
    refused: refused + (former?.refused ?? 0),
    audited: audited + (former?.audited ?? 0),
  };
}

function newEntry(): Entry {
  return { identified: new Map(), anonymous: new Map(), openPorts: new Map() };
}

function touch<Row>(rows: Map<string, Row>, name: string, row: Row): void {
  rows.delete(name);
  rows.set(name, row);
  const [oldest = name] = rows.keys();
  if (rows.size > MAX_ROWS) rows.delete(oldest);
}
