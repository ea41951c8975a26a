import { on } from "node:events";
import { type ChannelCredentials, Metadata } from "@grpc/grpc-js";
import {
  type AttachRequest,
  type AttachResponse,
  RegistryServiceClient,
} from "../../src/gen/weir/v1/registry.ts";
import type { Instance } from "../../src/gen/weir/v1/types.ts";
import type { Stage } from "../../test/e2e/harness/stage.ts";

const BATCH = 500;

export interface Session {
  register(instances: readonly Instance[]): Promise<void>;
  deregister(instance: Instance): Promise<void>;
}

/** Opens an Attach session, which ends with the stage. */
export async function openSession(
  stage: Pick<Stage, "onClose">,
  address: string,
  credentials: ChannelCredentials,
): Promise<Session> {
  const client = new RegistryServiceClient(address, credentials);
  stage.onClose(() => void client.close());
  const stream = client.attach(new Metadata({ waitForReady: true })).on("error", () => undefined);
  const responses = on(stream, "data");
  const ask = async (message: AttachRequest["message"]): Promise<AttachResponse["message"]> => {
    stream.write({ message });
    return ((await responses.next()).value as [AttachResponse])[0].message;
  };
  await ask({ $case: "hello", value: { clientId: "fleet", softwareVersion: "" } });
  return {
    async register(instances) {
      for (let first = 0; first < instances.length; first += BATCH) {
        const registrations = instances.slice(first, first + BATCH).map((instance) => ({
          instance,
          serviceDefaults: undefined,
          leaseToken: Buffer.alloc(0),
        }));
        const answer = await ask({ $case: "register", value: { requestId: 1n, registrations } });
        if (answer?.$case !== "registered" || answer.value.results.some(({ code }) => code !== 0))
          throw new Error("a registration was refused");
      }
    },
    async deregister({ namespace, service, id: instanceId, registrationId }) {
      const leases = [{ namespace, service, instanceId, registrationId }];
      await ask({ $case: "deregister", value: { requestId: 1n, leases } });
    },
  };
}
