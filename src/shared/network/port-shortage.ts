import { isIPv6 } from "node:net";
import { isThisMachine } from "../core/loopback.ts";
import { interfaceAddresses } from "./interface-addresses.ts";

/** @returns an explanation if a connect failed because this machine had no local port left */
export function explainPortShortage(error: unknown): string | undefined {
  return lacksPort(error) ? "this machine has no free local port" : undefined;
}

function lacksPort(error: unknown): boolean {
  if (error instanceof AggregateError) return error.errors.some(lacksPort);
  if (!(error instanceof Error)) return false;
  const { code, syscall, address = "", port, cause }: Partial<SocketError> = error;
  // With a source address, `bind` chooses the local port, so a port shortage makes `bind` fail.
  if (code === "EADDRINUSE") return syscall === "connect" || (syscall === "bind" && !port);
  if (code !== "EADDRNOTAVAIL" || syscall !== "connect") return lacksPort(cause);
  // EADDRNOTAVAIL can also mean that the machine has no suitable IPv6 source address.
  return !isIPv6(address) || hasIpv6For(address);
}

interface SocketError extends NodeJS.ErrnoException {
  readonly address: string;
  readonly port: number;
}

function hasIpv6For(destination: string): boolean {
  return interfaceAddresses().some(
    ({ family, internal, scopeid }) =>
      family === "IPv6" && !scopeid && internal === isThisMachine(destination),
  );
}
