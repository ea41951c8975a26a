import { join } from "node:path";
import { onTestFinished } from "vitest";
import { serverConfigFrom } from "../../../src/apps/control-plane/config.ts";
import {
  type InitialiseCaOptions,
  LocalAuthority,
} from "../../../src/apps/control-plane/identity/io/state/local-authority.ts";
import { isInitialised } from "../../../src/apps/control-plane/identity/io/state/signed-authority.ts";
import { runServer } from "../../../src/apps/control-plane/main.ts";
import type { ControlPlaneAccessSettings } from "../../../src/client/control-plane-access.ts";
import { connectApi } from "../../../src/client/grpc/api-client.ts";
import { openControlPlaneAccess } from "../../../src/client/open-control-plane-access.ts";
import type { CreateTokenRequest } from "../../../src/gen/weir/v1/identity.ts";
import { loadIdentity } from "../../../src/identity/member/open-identity.ts";
import type { Log } from "../../../src/shared/log/log.ts";
import { systemClock as clock } from "../../../src/shared/timing/system-clock.ts";
import { freePort } from "../harness/free-port.ts";
import { scratchFolder } from "../harness/scratch-folder.ts";

const nothing = () => undefined;
export const SILENT_LOG = { debug: nothing, info: nothing, warn: nothing, error: nothing } as Log;

/** Connects to the control plane API at `address`, until the test ends. */
export function connectTestApi(address: string, access: ControlPlaneAccessSettings = {}) {
  const api = connectApi(address, openControlPlaneAccess(access, clock, SILENT_LOG));
  onTestFinished(() => api.close());
  return api;
}

/** A replica in this process, until the test ends. @param flags as for `weir server`, in camel case */
export async function startReplicaIn(stateDir: string, flags: Record<string, unknown> = {}) {
  const listen = `127.0.0.1:${await freePort()}`;
  const all = { listen, advertise: listen, admin: "127.0.0.1:0", settleAfter: "0s", ...flags };
  const { settings } = serverConfigFrom({ flags: { ...all, stateDir }, env: {} }, isInitialised);
  let server = await runServer(settings, "test");
  let stopped: Promise<void> | undefined;
  const stop = () => {
    stopped ??= server.stop();
    return stopped;
  };
  onTestFinished(stop);
  const start = async () => {
    server = await runServer(settings, "test");
    stopped = undefined;
  };
  return { address: server.grpcAddress, stateDir, server: () => server, stop, start };
}

/** Starts an initialised one-replica cluster with its first operator. It stops when the test ends. */
export async function startSecureCluster(
  params: Partial<InitialiseCaOptions> = {},
  flags: Record<string, unknown> = {},
) {
  const folder = scratchFolder();
  const local = new LocalAuthority(join(folder, "replica"));
  const defaults = { trustDomain: "weir", mode: "strict", leafLifeMs: undefined, own: undefined };
  await local.initialise({ ...(defaults as InitialiseCaOptions), ...params });
  const operatorFolder = join(folder, "operator");
  await local.certifyOperator("admin", operatorFolder);
  const replica = await startReplicaIn(join(folder, "replica"), flags);
  const deps = { addresses: [replica.address], clock, log: SILENT_LOG };
  const operator = await loadIdentity({ ...deps, folder: operatorFolder });
  /** Opens a new connection to the control plane API, authenticated with the current certificate of `operator`. */
  const api = () => connectTestApi(replica.address, { member: operator });
  /** Creates a join token. @param names the identities that it grants; a service is named like `default/orders` */
  const token = async (role: string, names: string[], more: Partial<CreateTokenRequest> = {}) => {
    const request = { role, names, bearer: false, uses: 0, ttlSeconds: 0, addresses: [] };
    return (await api().identity.createToken({ ...request, ...more })).token;
  };
  /** Joins with a token, by default in a new folder. The identity is not renewed automatically. */
  const joinWith = (text: string, at = join(folder, crypto.randomUUID())) =>
    loadIdentity({ ...deps, folder: at, join: text });
  const identityIn = (at: string, addresses = deps.addresses) =>
    loadIdentity({ ...deps, addresses, folder: at });
  const member = async (role: string, ...names: string[]) => joinWith(await token(role, names));
  return {
    ...replica,
    folder,
    operatorFolder,
    local,
    deps,
    operator,
    api,
    token,
    joinWith,
    identityIn,
    member,
  };
}
