import { join } from "node:path";
import { promisify } from "node:util";
import { type Client, type ClientUnaryCall, credentials, type ServiceError } from "@grpc/grpc-js";
import { AdminServiceClient, type GetStatusResponse } from "../../../src/gen/weir/v1/admin.ts";
import { RegistryServiceClient } from "../../../src/gen/weir/v1/registry.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import type { Program, Stage } from "./stage.ts";

const START_TIMEOUT_MS = 60_000;

export interface ControlPlane {
  readonly address: string;
  readonly adminAddress: string;
  readonly registry: RegistryServiceClient;
  readonly admin: AdminServiceClient;
  readonly program: () => Program;
  /** Restarts the server with the same ports and state directory. The previous process must have exited. */
  restart(): Promise<void>;
}

export interface ControlPlaneOptions {
  /** The value of `--settle-after`, to avoid waiting for the default period. */
  readonly settleAfter?: string | undefined;
  /** The name of the log and the state directory, for runs with several servers. */
  readonly name?: string;
  /** More flags of `weir server`. */
  readonly flags?: readonly string[];
  /** A wrapper command that launches the server. */
  readonly within?: readonly string[];
}

/** Starts one replica and waits until it serves. */
export async function startControlPlane(
  stage: Stage,
  options: ControlPlaneOptions = {},
): Promise<ControlPlane> {
  const { name = "server" } = options;
  const address = `127.0.0.1:${await freePort()}`;
  const adminAddress = `127.0.0.1:${await freePort()}`;
  const args = ["server", "--listen", address, "--admin", adminAddress, ...(options.flags ?? [])];
  args.push("--state-dir", join(stage.directory, name));
  if (options.settleAfter !== undefined) args.push("--settle-after", options.settleAfter);
  let program: Program;
  const start = async (): Promise<void> => {
    program = stage.weir(name, args, options.within);
    await waitUntil(`the server answers on ${adminAddress}`, async () => {
      return (await fetch(`http://${adminAddress}/healthz`)).ok;
    });
  };
  await start();
  // Shortens the grpc-js reconnect backoff (up to two minutes by default) to reach a restarted server quickly.
  const patience = {
    "grpc.initial_reconnect_backoff_ms": 200,
    "grpc.max_reconnect_backoff_ms": 1_000,
  };
  const registry = new RegistryServiceClient(address, credentials.createInsecure(), patience);
  const admin = new AdminServiceClient(address, credentials.createInsecure(), patience);
  stage.onClose(() => {
    registry.close();
    admin.close();
    return undefined;
  });
  const restart = () => start().then(() => waitUntilClientsReady(registry, admin));
  return { address, adminAddress, registry, admin, program: () => program, restart };
}

/** Waits until the clients have reconnected. Calls fail during the backoff, even if the server is back. */
export async function waitUntilClientsReady(...clients: readonly Client[]): Promise<void> {
  const deadline = Date.now() + START_TIMEOUT_MS;
  await Promise.all(clients.map((client) => promisify(client.waitForReady).call(client, deadline)));
}

/** Wraps a unary gRPC call in a promise. `start` makes the call with the given callback. */
export function promisifyUnaryCall<Response>(
  start: (callback: (error: ServiceError | null, response: Response) => void) => ClientUnaryCall,
): Promise<Response> {
  return new Promise((resolve, reject) => {
    start((error, response) => (error === null ? resolve(response) : reject(error)));
  });
}

export function getServerStatus(plane: ControlPlane): Promise<GetStatusResponse> {
  return promisifyUnaryCall((callback) => plane.admin.getStatus({}, callback));
}

/** Waits until the server is settled. No drain is reported SAFE before that. */
export async function waitUntilSettled(plane: ControlPlane): Promise<void> {
  await waitUntil("the server is settled", async () => (await getServerStatus(plane)).settled);
}
