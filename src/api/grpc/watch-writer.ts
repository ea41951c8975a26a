import type { ServiceList, WatchService, WatchSink } from "../../discovery/watch-service.ts";
import { encodeList } from "../../discovery/wire/endpoint-list.ts";
import { asBuffer } from "../../discovery/wire/update.ts";
import { WatchResponse } from "../../gen/weir/v1/discovery.ts";
import { REPLICA_CAPABILITIES } from "../../shared/core/capabilities.ts";
import type { MeshError } from "../../shared/core/mesh-error.ts";
import type { OriginPosition } from "../../shared/core/version-vector.ts";
import type { OutgoingStream } from "../../shared/grpc/server/handler.ts";
import { msToDuration } from "../../shared/wire/duration.ts";
import { encodeShared } from "../../shared/wire/shared-writer.ts";

/** Writes the responses that `Watch` and `WatchEndpoints` have in common. Both encode them identically. */
export class WatchWriter implements WatchSink {
  protected readonly watches: WatchService;
  /** Set for a client with the capability `status`. Agents of 0.4.0 would otherwise report their status as labels too. */
  protected sharesStatus: true | undefined;
  readonly #call: OutgoingStream<Uint8Array>;
  #heartbeats = 0;

  constructor(call: OutgoingStream<Uint8Array>, watches: WatchService) {
    this.#call = call;
    this.watches = watches;
  }

  send(frame: Uint8Array): boolean {
    return this.#call.write(frame);
  }

  sendList(list: ServiceList, positions: readonly OriginPosition[]): boolean {
    return this.#call.write(encodeList(list, positions));
  }

  heartbeat(reportSeconds: number = 1): void {
    const trafficReportSeconds = reportSeconds > 1 ? reportSeconds : undefined;
    this.write({
      $case: "heartbeat",
      value: {
        sequence: BigInt(++this.#heartbeats),
        trafficReportSeconds,
        sharesStatus: this.sharesStatus,
      },
    });
  }

  drain(retryAfterMs: number, reason: string, moveTo: string): void {
    const replicas = [...this.watches.peers()];
    const retryAfter = msToDuration(retryAfterMs);
    this.write({ $case: "drain", value: { retryAfter, reason, replicas, moveTo } });
  }

  end(error?: MeshError): void {
    if (error === undefined) this.#call.end();
    else this.#call.fail(error);
  }

  protected welcome(): void {
    const { replicaId, epoch, heartbeatIntervalMs, peers } = this.watches;
    this.write({
      $case: "welcome",
      value: {
        replicaId,
        epoch: BigInt(epoch),
        heartbeatInterval: msToDuration(heartbeatIntervalMs),
        replicas: [...peers()],
        capabilities: [...REPLICA_CAPABILITIES],
        sharesStatus: this.sharesStatus,
      },
    });
  }

  /** @returns false on backpressure */
  protected write(message: NonNullable<WatchResponse["message"]>): boolean {
    return this.#call.write(asBuffer(encodeShared(WatchResponse, { message })));
  }
}
