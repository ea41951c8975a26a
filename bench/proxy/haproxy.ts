/** HAProxy with one thread, as the other proxies have. */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePort } from "../../test/support/harness/free-port.ts";
import { startProgram } from "../processes.ts";
import type { Backend } from "./backends.ts";
import type { ProxySubject, RunningProxy } from "./subject.ts";

const BINARIES = ["/usr/sbin/haproxy", "/usr/local/sbin/haproxy", "/opt/homebrew/bin/haproxy"];

export const haproxy: ProxySubject = {
  name: "haproxy",
  start: async (backends) => startHaproxy(backends, [await freePort()], "roundrobin"),
};

/** HAProxy detects HTTP/2 from clients, but uses HTTP/2 to the backends only if it is configured. */
export const haproxyHttp2: ProxySubject = {
  name: "haproxy",
  start: async (backends) =>
    startHaproxy(backends, [await freePort()], "roundrobin", { server: "proto h2" }),
};

/** `bind` and `server` are appended to the configuration lines of those names. `frontend` is an extra line in each frontend. */
interface MoreOptions {
  readonly bind?: string;
  readonly server?: string;
  readonly frontend?: string;
  readonly maxConnections?: number;
  /** Relays connections instead of HTTP requests. */
  readonly isTcp?: boolean;
}

/** @param ports the frontend ports. Each port gets its own backend section, so that it balances independently. */
export async function startHaproxy(
  backends: readonly Backend[],
  ports: readonly number[],
  balance: "roundrobin" | "leastconn",
  more: MoreOptions = {},
): Promise<RunningProxy> {
  const text = configuration(backends, ports, balance, more);
  return startConfiguredHaproxy(text, `127.0.0.1:${ports[0]}`);
}

/** @param address any address of a frontend, which shows when HAProxy has started */
export async function startConfiguredHaproxy(text: string, address: string): Promise<RunningProxy> {
  const binary = BINARIES.find((path) => existsSync(path));
  if (binary === undefined)
    throw new Error("haproxy is not installed; try: apt-get install haproxy");
  const directory = mkdtempSync(join(tmpdir(), "weir-bench-haproxy-"));
  const config = join(directory, "haproxy.cfg");
  writeFileSync(config, text);
  const proxy = await startProgram("haproxy", [binary, "-db", "-q", "-f", config], address);
  return {
    ...proxy,
    async stop() {
      await proxy.stop();
      rmSync(directory, { recursive: true, force: true });
    },
  };
}

function configuration(
  backends: readonly Backend[],
  ports: readonly number[],
  balance: string,
  { bind = "", frontend = "", server = "", isTcp = false, maxConnections = 4_096 }: MoreOptions,
): string {
  const servers = backends.map(
    (backend, index) => `  server backend-${index} ${backend} ${server}`,
  );
  const sections = ports.map(
    (port) => `frontend in-${port}
  bind 127.0.0.1:${port} ${bind}
  ${frontend}
  default_backend out-${port}
backend out-${port}
  balance ${balance}
${servers.join("\n")}`,
  );
  return `
global
  nbthread 1
  maxconn ${maxConnections}
defaults
  mode ${isTcp ? "tcp" : "http"}
  timeout connect 1s
  timeout client 1m
  timeout server 1m
  ${isTcp ? "" : "http-reuse always"}
${sections.join("\n")}
`;
}
