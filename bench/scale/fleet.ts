/** A server with all of its ports open, and the fleet that is registered there. */

import { once } from "node:events";
import { credentials } from "@grpc/grpc-js";
import { type AttachResponse, RegistryServiceClient } from "../../src/gen/weir/v1/registry.ts";
import type { Instance } from "../../src/gen/weir/v1/types.ts";
import { freeAddress } from "../../test/support/harness/free-port.ts";
import { waitUntil } from "../../test/support/harness/wait-until.ts";
import { pathOf, SOURCE_MAIN, startReplica } from "../processes.ts";
import { instanceMessage } from "../register/instances.ts";

const PORTS = ["listen", "admin", "dns", "consul", "eureka", "nacos"] as const;

export type Ports = Readonly<Record<(typeof PORTS)[number], string>>;

export type Fleet = Awaited<ReturnType<typeof startFleet>>;

const SMALL = 10;
const BATCH = 1_000;

/** Ten instances are the service `small`, a tenth of all are `large`, and the rest belong to 100 services. */
function instanceAt(index: number, size: number, release = 0): Instance {
  const usual = instanceMessage(index, 1);
  usual.metadata.set("release", String(release));
  if (index >= SMALL) return index < SMALL + size / 10 ? { ...usual, service: "large" } : usual;
  usual.metadata.set("metrics", "/metrics");
  return { ...usual, service: "small", id: `small-${index}` };
}

export async function startFleet(size: number) {
  const ports = {} as Record<keyof Ports, string>;
  for (const name of PORTS) ports[name] = await freeAddress();
  const weir = [process.execPath, "--import", pathOf("lag-on-signal.ts"), SOURCE_MAIN];
  const { listen: address, admin: adminAddress, ...others } = ports;
  const flags = Object.entries(others).flatMap(([name, port]) => [`--${name}`, port]);
  const server = await startReplica(weir, { address, adminAddress, settleAfter: "0s", flags });
  const client = new RegistryServiceClient(ports.listen, credentials.createInsecure());
  const session = client.attach().on("error", () => undefined);
  session.write({
    message: {
      $case: "hello",
      value: { clientId: "scale", softwareVersion: "" },
    },
  });
  await once(session, "data");
  let [release, looks] = [0, ""];
  const register = async (instances: readonly Instance[]): Promise<void> => {
    const registrations = instances.map((instance) => ({
      instance,
      serviceDefaults: undefined,
      leaseToken: Buffer.alloc(0),
    }));
    session.write({ message: { $case: "register", value: { requestId: 1n, registrations } } });
    const [{ message }] = (await once(session, "data")) as [AttachResponse];
    if (message?.$case !== "registered" || message.value.results.some(({ code }) => code !== 0)) {
      throw new Error("a registration was refused");
    }
  };
  for (let first = 0; first < size; first += BATCH) {
    await register(Array.from({ length: BATCH }, (_, i) => instanceAt(first + i, size)));
  }
  return {
    ports: ports as Ports,
    pid: server.pid,
    /** Changes an instance, so that the next response cannot come from a cache. */
    change: (service: "large" | "other") =>
      register([instanceAt(service === "large" ? SMALL : size - 1, size, ++release)]),
    /** The longest turn of the event loop since the last call, by the clock and in CPU time. */
    async stall(): Promise<{ readonly lagMs: number; readonly busyMs: number }> {
      looks = server.output();
      process.kill(server.pid, "SIGUSR2");
      await waitUntil(
        "the server prints its lag",
        () => server.output() !== looks && /lag .*\n$/.test(server.output()),
      );
      const [lagMs = 0, busyMs = 0] = server.output().trim().split(" ").slice(-2).map(Number);
      return { lagMs, busyMs };
    },
    stop(): Promise<void> {
      client.close();
      return server.stop();
    },
  };
}
