import { hostOf, withoutBrackets } from "./host-port.ts";

/** Whether only this machine can reach `host:port`. Names other than `localhost` depend on DNS and do not count. */
export function isLoopback(address: string): boolean {
  const host = hostOf(address);
  return host === "localhost" || host === "::1" || /^127(\.\d{1,3}){3}$/.test(host);
}

/** @param host with or without brackets, or an IPv4 address as a peer's socket shows it: `::ffff:127.0.0.1` */
export function isThisMachine(host: string): boolean {
  const bare = withoutBrackets(host);
  return bare === "localhost" || bare === "::1" || /^(::ffff:)?127\./.test(bare);
}
