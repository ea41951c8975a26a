import { connect, type LookupFunction, type Socket } from "node:net";
import { splitHostPort } from "../../core/model/host-port.ts";
import type { Address } from "../../core/model/instance.ts";
import { lookupHost } from "../host-lookup.ts";

type DialOptions = { readonly noDelay: true } & (
  | { readonly path: string }
  | { readonly host: string; readonly port: number; readonly lookup: LookupFunction }
);

/** For `net.connect`. Names go through the shared resolver, so that a slow name server cannot take all of Node's threads. */
export function dialOptions({ kind, value }: Address, port: number): DialOptions {
  if (kind === "unix") return { path: value, noDelay: true };
  return { host: value, port, lookup: lookupHost, noDelay: true };
}

/** Opens a connection. @param address `host:port`, or the path of a Unix socket */
export function dial(address: string): Socket {
  if (address.includes("/")) return connect(dialOptions({ kind: "unix", value: address }, 0));
  const { host, port } = splitHostPort(address);
  return connect(dialOptions({ kind: "hostname", value: host }, port));
}
