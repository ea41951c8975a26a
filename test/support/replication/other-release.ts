import { Envelope } from "../../../src/gen/weir/replication/v1/replication.ts";
import { repeatEvery } from "../../../src/shared/timing/repeat.ts";
import type { ReplicaPair } from "./replica-pair.ts";
import { aHeartbeat } from "./replication.ts";

/** Sends heartbeats as a replica of a different release. @returns a function that stops them */
export function sendOtherReleaseHeartbeats(
  pair: ReplicaPair,
  id: string,
  { protocolVersion = 2, capabilities = [] as string[] } = {},
) {
  const { bus, codec, subjects } = pair.join(id);
  return repeatEvery(pair.clock, 1_000, () => {
    const heartbeat = aHeartbeat(id, 1, { capabilities, wallMs: pair.clock.wallMs() });
    const envelope = { ...Envelope.decode(codec.encode(heartbeat)), protocolVersion };
    bus.publish(subjects.of("hb", id), Envelope.encode(envelope).finish());
  });
}
