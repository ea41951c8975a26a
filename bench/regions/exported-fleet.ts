import { on } from "node:events";
import { type AttachResponse, RegistryServiceClient } from "../../src/gen/weir/v1/registry.ts";
import type { Instance } from "../../src/gen/weir/v1/types.ts";
import { MESH_TLS_MARK } from "../../src/shared/core/mesh-tls.ts";
import { REGIONS_MARK } from "../../src/shared/core/regions.ts";
import { accessOf, type Region } from "../../test/e2e/regions/region.ts";
import { PORTS } from "../../test/e2e/regions/topology.ts";
import { instanceMessage } from "../register/instances.ts";

export const INSTANCES = 10_000;

/** The first instances belong to one service, and the others to 100 services. */
export const LARGE = 5_000;

const BATCH = 500;

/** The label that numbers an instance's change. */
export const CHANGE_LABEL = "change";

export function instanceAt(index: number, change = 0): Instance {
  const instance = instanceMessage(index, 1);
  for (const { key, value } of [MESH_TLS_MARK, REGIONS_MARK]) instance.metadata.set(key, value);
  instance.metadata.set(CHANGE_LABEL, String(change));
  return index < LARGE ? { ...instance, service: "large" } : instance;
}

export type Register = (instances: readonly Instance[]) => Promise<void>;

/** Registers the fleet in one session. @returns a function that registers changed instances in that session */
export async function registerFleet(region: Region): Promise<Register> {
  const client = new RegistryServiceClient(
    region.address(PORTS.grpc),
    accessOf(region.operator).credentials(),
  );
  region.environment.stage.onClose(() => void client.close());
  const session = client.attach().on("error", () => undefined);
  const responses = on(session, "data");
  session.write({ message: { $case: "hello", value: { clientId: "fleet", softwareVersion: "" } } });
  await responses.next();
  const register: Register = async (instances) => {
    const registrations = instances.map((instance) => ({
      instance,
      serviceDefaults: undefined,
      leaseToken: Buffer.alloc(0),
    }));
    session.write({ message: { $case: "register", value: { requestId: 1n, registrations } } });
    const [{ message }] = (await responses.next()).value as [AttachResponse];
    if (message?.$case !== "registered" || message.value.results.some(({ code }) => code !== 0))
      throw new Error("a registration was refused");
  };
  for (let first = 0; first < INSTANCES; first += BATCH)
    await register(Array.from({ length: BATCH }, (_, i) => instanceAt(first + i)));
  return register;
}
