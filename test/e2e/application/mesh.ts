import { chown, mkdir } from "node:fs/promises";
import { join } from "node:path";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { startSecuredControlPlane } from "../harness/control-plane.ts";
import type { SpawnedProgram, Stage } from "../harness/stage.ts";
import { NOBODY_UID, type SimulatedContainer, SimulatedContainers } from "./containers.ts";
import { installApplication } from "./install.ts";

/** A generous timeout, because many programs start concurrently. */
export const WAIT_TIMEOUT_MS = 180_000;

/** The command for a PostgreSQL instance, with its own data directory and its host name as the cluster name. */
const POSTGRES = [
  'initdb -D "$0" -U shop --auth=trust --no-sync --locale=C >/dev/null',
  'echo "host all all all trust" >> "$0/pg_hba.conf"',
  'exec postgres -D "$0" -h "*" -k "" -F --cluster_name="$(hostname)"',
].join(" && ");
const REDIS = 'exec redis-server --protected-mode no --save "" --dbfilename "$(hostname)"';

/** The application's services. Each listens on all addresses of its container. */
export const APP_SERVICES = {
  orders: { port: 8080, protocol: "grpc", command: "exec node programs/service.mjs orders" },
  catalog: { port: 8080, protocol: "http1", command: "exec node programs/service.mjs catalog" },
  postgres: { port: 5432, protocol: "tcp", command: POSTGRES },
  redis: { port: 6379, protocol: "tcp", command: REDIS },
} as const;

export type AppServiceName = keyof typeof APP_SERVICES;

/** A strict mesh, and the containers in which its programs run. */
export interface ApplicationMesh {
  readonly stage: Stage;
  readonly containers: SimulatedContainers;
  /** `HOST:PORT` of the dashboard. */
  readonly admin: string;
  /** Runs a command as the operator. @returns its output */
  weir(...args: string[]): Promise<string>;
  /** Starts `weir agent ARGS` with an identity. It has NET_ADMIN if ARGS has `--capture`, and no other capability. */
  agent(
    container: SimulatedContainer,
    identity: string,
    args: readonly string[],
    variables?: readonly string[],
  ): Promise<SpawnedProgram>;
}

/** Installs the programs, and starts the control plane on the test machine. */
export async function startApplicationMesh(stage: Stage): Promise<ApplicationMesh> {
  const found = await installApplication(stage.directory);
  const state = join(stage.directory, "state");
  await mkdir(state);
  await chown(state, NOBODY_UID, NOBODY_UID);
  const containers = new SimulatedContainers(stage, [...found, `TMPDIR=${state}`]);
  await containers.bridgeHosts();
  const address = `${containers.ip}:${await freePort()}`;
  const server = { address, advertise: address, flags: ["--require-ca"] };
  const { weir, adminAddress: admin } = await startSecuredControlPlane(stage, server);
  await waitUntil("the mesh is strict", () => weir("security", "strict"), {
    timeoutMs: WAIT_TIMEOUT_MS,
  });
  const tokens = new Map<string, Promise<string>>();
  const agent: ApplicationMesh["agent"] = async (
    { name, within },
    identity,
    args,
    variables = [],
  ) => {
    const token = tokens.getOrInsertComputed(identity, () =>
      weir("token", "create", "--service", identity, "--uses", "8"),
    );
    return stage.spawnCommand(name, [
      ...within(args.includes("--capture") ? ["net_admin"] : []),
      ...[...variables, `WEIR_JOIN=${await token}`],
      ...["node", "weir/dist/apps/cli/main.js", "agent", "--state-dir", `state/${name}`],
      // On a busy machine, a handshake may take longer than the default connect timeout.
      ...["--timeouts-connect", "10s", ...args],
    ]);
  };
  return { stage, containers, admin, weir, agent };
}
