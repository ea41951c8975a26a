import { writeFile } from "node:fs/promises";
import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Stage } from "../e2e/harness/stage.ts";
import { freePort } from "../support/harness/free-port.ts";
import { runCommand } from "../support/programs/run-command.ts";
import type { ClientUnderTest } from "./client.ts";
import { expectClientSeesChanges, ORDERS_PORT, startServerWithApi } from "./orders.ts";
import { startPrometheus } from "./prometheus.ts";

const NODE = `
const { resolveSrv, resolve4 } = require("node:dns/promises");
resolveSrv("_orders._tcp.weir").then(async (records) => {
  for (const { name, port } of records) console.log((await resolve4(name)) + ":" + port);
});`;

/** Programs that use the system resolver, which the tests point at Weir. */
export const DNS_CLIENTS: readonly ClientUnderTest[] = [
  { name: "dig", isSmall: false, run: lookupCommandTest("dig", "+short", "orders.weir") },
  {
    name: "glibc getaddrinfo",
    isSmall: false,
    run: lookupCommandTest("getent", "ahosts", "orders.weir"),
  },
  { name: "Node dns", isSmall: false, run: lookupCommandTest(process.execPath, "-e", NODE) },
  { name: "Go net.Resolver", isSmall: false, run: goClient },
  { name: "Prometheus dns_sd_configs", isSmall: false, run: prometheus },
  { name: "HAProxy server-template", isSmall: false, run: haproxy },
];

/** Returns a test for a command that prints addresses, with or without ports, and exits. */
function lookupCommandTest(...command: readonly string[]): ClientUnderTest["run"] {
  return async (stage) => {
    const { api, within } = await startSystemResolver(stage);
    await expectClientSeesChanges(stage, api, async () => {
      const [program = "", ...args] = [...within, ...command];
      const stdout = await runCommand(program, args);
      const addresses = new Set(stdout.match(/\b127\.0\.0\.\d+(:\d+)?/g));
      return Array.from(addresses, (one) => (one.includes(":") ? one : `${one}:${ORDERS_PORT}`));
    });
  };
}

async function goClient(stage: Stage): Promise<void> {
  const program = join(tmpdir(), `weir-dns-client-${userInfo().uid}`);
  const source = fileURLToPath(new URL("dns/main.go", import.meta.url));
  await runCommand("go", ["build", "-o", program, source]);
  await lookupCommandTest(program)(stage);
}

async function prometheus(stage: Stage): Promise<void> {
  const { api, within } = await startSystemResolver(stage);
  const discovery = "    dns_sd_configs: [{ names: [_orders._tcp.weir], refresh_interval: 1s }]\n";
  const targets = await startPrometheus(stage, discovery, within);
  await expectClientSeesChanges(stage, api, async () => {
    // Targets are host names, which Prometheus resolves only when it scrapes. Convert them to addresses.
    return (await targets()).map((target) => target.replace(/\.\d+\.addr\.weir:/, ":"));
  });
}

async function haproxy(stage: Stage): Promise<void> {
  const { api, within } = await startSystemResolver(stage);
  const admin = `127.0.0.1:${await freePort()}`;
  const file = join(stage.directory, "haproxy.cfg");
  await writeFile(file, haproxyConfig(admin));
  stage.spawnCommand("haproxy", [...within, "haproxy", "-db", "-f", file]);
  await expectClientSeesChanges(stage, api, async () => {
    const table = await (await fetch(`http://${admin}/;csv`)).text();
    return table.match(/\b127\.0\.0\.\d+:5000/g) ?? [];
  });
}

function haproxyConfig(admin: string): string {
  return `
defaults
  mode http
  timeout connect 5s
  timeout client 5s
  timeout server 5s
resolvers machine
  parse-resolv-conf
backend orders
  server-template orders 3 _orders._tcp.weir resolvers machine init-addr none
frontend admin
  bind ${admin}
  stats enable
  stats uri /
  stats show-legends
`;
}

/**
 * Starts a DNS server on port 53, because /etc/resolv.conf cannot name a port. `within` is a command prefix that mounts
 * a resolv.conf pointing at this server.
 */
async function startSystemResolver(stage: Stage) {
  if (userInfo().uid !== 0) throw new Error("run it as root: it needs port 53 and a mount");
  // Each run gets its own loopback address.
  const address = `127.53.${(process.pid >> 8) & 255}.${process.pid & 255}`;
  const api = await startServerWithApi(stage, ["--dns", `${address}:53`]);
  const file = join(stage.directory, "resolv.conf");
  await writeFile(file, `nameserver ${address}\n`);
  const mount = 'mount --bind "$0" /etc/resolv.conf && exec "$@"';
  return { api, within: ["unshare", "--mount", "sh", "-c", mount, file] };
}
