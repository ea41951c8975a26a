import { cpuMs } from "../processes.ts";
import type { Backend } from "./backends.ts";

/** A running proxy. */
export interface RunningProxy {
  /** `HOST:PORT` for requests. */
  readonly address: string;
  /** The single process that forwards them. */
  readonly pid: number;
  /** A second one behind it, whose processor time counts too. */
  readonly secondPid?: number;
  /** The latest output of the process. */
  output?(): string;
  stop(): Promise<void>;
}

export function proxyCpuMs({ pid, secondPid }: Pick<RunningProxy, "pid" | "secondPid">): number {
  return cpuMs(pid) + (secondPid === undefined ? 0 : cpuMs(secondPid));
}

/** How a Node process is started. */
export interface Launch {
  /** A command that starts Node, and becomes it. */
  readonly launcher?: readonly string[];
  readonly nodeFlags?: readonly string[];
}

/** The part of a command that precedes the script. */
export function nodeCommand({ launcher = [], nodeFlags = [] }: Launch): string[] {
  return [...launcher, process.execPath, ...nodeFlags];
}

/** A kind of proxy that the bench can start. */
export interface ProxySubject {
  /** As in the figures' names. */
  readonly name: string;
  start(backends: readonly Backend[]): Promise<RunningProxy>;
}

/** Host header of all requests. Weir routes by it; the others send everything to the backends. */
export const HOST = "echo.weir";

/** Idle connections that a proxy may keep to a backend; more than the load has. */
export const KEPT_CONNECTIONS = 256;
