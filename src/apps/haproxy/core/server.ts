import type { Endpoint } from "../../../core/model/endpoint.ts";

/** A server of an HAProxy backend. */
export interface HaproxyServer {
  /** Unique in its backend. */
  readonly name: string;
  /** An IP address without brackets; `undefined` while its host name cannot be resolved. */
  readonly address: string | undefined;
  readonly port: number;
  /** 0..256 */
  readonly weight: number;
}

/** A server as HAProxy has it. */
export interface PresentServer extends HaproxyServer {
  /** What was decided for it: `drain` takes no new requests, `maint` not even those of sticky clients. */
  readonly state: "ready" | "drain" | "maint";
  /** False while HAProxy's own checks of it fail. */
  readonly isUp: boolean;
  /** Requests in flight or in its queue; in TCP mode connections. */
  readonly requests: number;
  /** Since its state last changed. */
  readonly sinceSeconds: number;
}

/** Servers with other names belong to haproxy.cfg, and are never touched. */
const PREFIX = "weir";

/** Every id that Weir accepts, but for those with `@`, which HAProxy does not allow in names. */
const PLAIN_ID = /^[A-Za-z0-9][-\w.:]*$/;

/** Whether Weir added the server. */
export function isOwnServer(name: string): boolean {
  return name.startsWith(`${PREFIX}:`) || name.startsWith(`${PREFIX}-backup:`);
}

/** A backup gets another name, because HAProxy cannot turn one of its servers into a backup. */
export function isBackup(name: string): boolean {
  return name.startsWith(`${PREFIX}-backup:`);
}

/** The name of an endpoint's server: its id, so that it is found in HAProxy's logs. No two ids have the same name. */
export function serverName({ id, priority }: Pick<Endpoint, "id" | "priority">): string {
  // No plain id begins with an underscore.
  const text = PLAIN_ID.test(id)
    ? id
    : `_${id.replaceAll(/[^A-Za-z0-9.:-]/gu, (character) => `_${character.codePointAt(0)?.toString(16)}_`)}`;
  return `${PREFIX}${priority > 0 ? "-backup" : ""}:${text}`;
}
