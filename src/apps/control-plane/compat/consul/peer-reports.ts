import { z } from "zod";
import { leaseOf } from "../../../../registry/attach-sessions.ts";
import type { InstanceRecord } from "../../../../registry/core/record.ts";
import type { LeaseKey } from "../../../../registry/core/registry.ts";
import type { BusMessage } from "../../../../shared/nats/bus.ts";
import { fromJsonBytes, jsonBytes, type TopicPeers } from "../../topic.ts";
import { CHECK_STATUSES } from "./check-definition.ts";
import type { CheckResult } from "./running-check.ts";
import type { ConsulManagerOptions, ConsulServiceManager } from "./service-manager.ts";

/** The timeout for forwarding a report. It is short, because the application waits for the response. */
const TIMEOUT_MS = 1_000;

const TAKEN = Uint8Array.of(1);

const report = z.object({
  lease: z.object({ service: z.string(), instanceId: z.string(), registrationId: z.string() }),
  checkId: z.string(),
  result: z.object({ status: z.enum(CHECK_STATUSES), output: z.string() }),
});

export type ConsulPeers = TopicPeers;

/** Forwards TTL reports to the replica that runs the check, because only that replica tracks the TTL. */
export class TtlReportForwarder {
  readonly stop: () => void;
  readonly #peers: ConsulPeers | undefined;

  constructor(
    { registry, records }: ConsulManagerOptions,
    serviceManager: ConsulServiceManager,
    peers: ConsulPeers | undefined,
  ) {
    this.#peers = peers;
    const take = (message: BusMessage): void => {
      const given = fromJsonBytes(report, message.payload);
      if (given === undefined && message.payload.length > 0) peers?.unreadable?.("consul");
      if (given === undefined) return;
      const { lease, checkId, result } = given;
      const record = records.records.find(lease as LeaseKey);
      const kept = record && serviceManager.report(record, checkId, result);
      message.reply(kept === undefined ? new Uint8Array() : TAKEN);
    };
    const subscription = peers?.bus.subscribe(
      peers.subjects.of("consul", registry.replicaId),
      take,
    );
    this.stop = () => subscription?.close();
  }

  /** Sends a TTL report to the owning replica. Never rejects. @returns whether that replica accepted the report */
  async forward(record: InstanceRecord, checkId: string, result: CheckResult): Promise<boolean> {
    if (this.#peers === undefined || record.isOwn) return false;
    const { bus, subjects } = this.#peers;
    const payload = jsonBytes({ lease: leaseOf(record), checkId, result });
    const subject = subjects.of("consul", record.group.ownerId);
    const reply = await bus.request(subject, payload, TIMEOUT_MS).catch(() => undefined);
    return reply?.[0] === TAKEN[0];
  }
}
