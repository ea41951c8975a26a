import type { LocalInstance } from "../../../src/client/local-instance.ts";
import { RegistrationClient } from "../../../src/client/registration-client.ts";
import { ReplicaList } from "../../../src/client/replica-list.ts";
import { FakeClock } from "../determinism/fake-clock.ts";
import { anInstance } from "../registry/builders.ts";
import { FakeAttachSource, FakeLog } from "./fake-streams.ts";

/** Builds a local instance of the `orders` service. */
export function aLocalInstance(id: string, isProbed = false): LocalInstance {
  return {
    key: `default/orders/${id}`,
    instance: anInstance({ id, ports: [{ name: "http", port: 8081, protocol: "http1" }] }),
    defaults: undefined,
    probe: isProbed
      ? {
          target: { kind: "tcp", host: "127.0.0.1", port: 8081 },
          intervalMs: 2_000,
          timeoutMs: 1_000,
          thresholds: { rise: 2, fall: 3 },
        }
      : undefined,
  };
}

/** Creates a registration client for the instances, connected to a fake server. */
export function aRegistrationClient(instances: LocalInstance[] = [aLocalInstance("orders-1")]) {
  const clock = new FakeClock();
  const log = new FakeLog();
  const source = new FakeAttachSource();
  const changes: string[] = [];
  let ids = 0;
  const client = new RegistrationClient({
    source,
    replicas: new ReplicaList(["one:1"], () => 0),
    clientId: "agent-1",
    softwareVersion: "1",
    newId: () => `p${++ids}`,
    clock,
    random: () => 0,
    log,
    onChange: ({ key, status }) => changes.push(`${key.split("/").at(-1)} ${status}`),
  });
  for (const instance of instances) client.add(instance);
  return { clock, log, source, client, changes };
}

/** Returns the registrations sent on the latest session. */
export function sentRegistrations(source: FakeAttachSource) {
  return source.last.batches.flatMap(({ registrations }) =>
    registrations.map(({ instance, leaseToken }) => ({
      id: instance.id,
      process: instance.registrationId,
      generation: instance.generation,
      health: instance.health,
      token: Buffer.from(leaseToken).toString(),
    })),
  );
}

/** Like `aRegistrationClient`, but the server has already accepted all instances. */
export function aRegisteredClient(instances?: LocalInstance[]) {
  const fixture = aRegistrationClient(instances);
  fixture.source.last.welcome();
  fixture.source.last.accept();
  return fixture;
}
