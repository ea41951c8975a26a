import { join } from "node:path";
import { expect, test } from "vitest";
import { freePort } from "../../support/harness/free-port.ts";
import { IS_LINUX } from "../../support/harness/requirements.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { startSecureCluster } from "../../support/identity/secure-cluster.ts";
import { runCommand } from "../../support/programs/run-command.ts";

const PROGRAM = join(import.meta.dirname, "failing-starts-program.ts");

type NewAddress = () => Promise<string>;

const application = async (address: NewAddress) => ({
  listen: await address(),
  metrics: await address(),
  tcp: [{ listen: await address(), service: "db" }],
  upstream: [`db=${await address()}`, `cache:${await freePort()}`],
  instances: [{ service: "web", port: 1, inbound: await address(), probe: { none: true } }],
});

const ROLES: Record<string, (address: NewAddress, folder: string) => Promise<object>> = {
  "a standalone agent": async (address, folder) => ({
    ...(await application(address)),
    workloadDir: join(folder, "w"),
  }),
  "a sidecar": async (address, folder) => ({
    ...(await application(address)),
    sidecar: {
      host: "127.0.0.1",
      port: Number((await address()).split(":")[1]),
      leaveFile: join(folder, "leave"),
      probes: [],
    },
  }),
  "a machine agent": async (address) => ({
    programs: [{ service: "web", ...(await application(address)) }],
  }),
  "a gateway": async (address) => ({
    route: "edge",
    http: await address(),
    https: await address(),
    probes: await address(),
    acme: `http://127.0.0.1:${await freePort()}/directory`,
  }),
  "a server": async (address) => ({
    listen: await address(),
    consul: await address(),
    eureka: await address(),
  }),
  ...(IS_LINUX && {
    "an agent with workers": async (address) => ({ listen: await address(), workers: 2 }),
  }),
};

test.each(Object.keys(ROLES))(
  "nothing stays open when any start-up step fails in %s",
  async (role) => {
    const [cluster, folder, ports] = [await startSecureCluster(), scratchFolder(), [] as number[]];
    const address = async () => {
      ports.push(await freePort());
      return `127.0.0.1:${ports.at(-1)}`;
    };
    const verb = /gateway|server/.exec(role)?.[0] ?? "agent";
    const joined = {
      controlPlane: cluster.address,
      join: await cluster.token("service", ["default/web"]),
    };
    const settings = {
      ...(verb !== "server" && joined),
      stateDir: join(folder, "state"),
      admin: await address(),
      ...(await ROLES[role]?.(address, folder)),
    };
    const stdout = await runCommand(process.execPath, [
      PROGRAM,
      verb,
      JSON.stringify(settings),
      JSON.stringify(ports),
    ]);
    const { interrupted, refused, left } = JSON.parse(stdout);
    expect(left).toEqual([]);
    expect(interrupted).toBeGreaterThan(5);
    expect(refused).toBe(ports.length);
  },
);
