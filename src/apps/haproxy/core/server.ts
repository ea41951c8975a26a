import type { Endpoint } from "../../../shared/core/endpoint.ts";

export interface HaproxyServer {
  /** Unique within the backend. */
  readonly name: string;
  /** An IP address without brackets; `undefined` while its host name cannot be resolved. */
  readonly address: string | undefined;
  readonly port: number;
  /** The server's HAProxy weight, from 0 to 256. */
  readonly weight: number;
}

export interface ObservedServer extends HaproxyServer {
  /** The administrative state. `drain` accepts only sticky clients' requests, and `maint` accepts no requests. */
  readonly state: "ready" | "drain" | "maint";
  /** False while the server fails HAProxy's own health checks. */
  readonly isUp: boolean;
  /** The number of requests in flight or queued. Counts connections in TCP mode. */
  readonly requests: number;
  /** Seconds since the server's state last changed. */
  readonly sinceSeconds: number;
}

/** The name prefix of servers that Weir manages. Other servers come from haproxy.cfg and are never modified. */
const PREFIX = "weir";

/** Matches instance ids that need no escaping: all valid ids without `@`, which HAProxy forbids in names. */
const PLAIN_ID = /^[A-Za-z0-9][-\w.:]*$/;

export function isOwnServer(name: string): boolean {
  return name.startsWith(`${PREFIX}:`) || name.startsWith(`${PREFIX}-backup:`);
}

/** Backup servers have their own name prefix, because HAProxy cannot convert a server to a backup. */
export function isBackup(name: string): boolean {
  return name.startsWith(`${PREFIX}-backup:`);
}

/** Derives a unique server name from an endpoint's id, so that the id appears in HAProxy's logs. */
export function serverName({ id, priority }: Pick<Endpoint, "id" | "priority">): string {
  // Escaped ids start with an underscore, so they cannot collide with plain ids.
  const text = PLAIN_ID.test(id)
    ? id
    : `_${id.replaceAll(/[^A-Za-z0-9.:-]/gu, (character) => `_${character.codePointAt(0)?.toString(16)}_`)}`;
  return `${PREFIX}${priority > 0 ? "-backup" : ""}:${text}`;
}
