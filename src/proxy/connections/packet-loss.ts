/** Measures packet loss with the kernel's own counters. Latencies cannot tell a lossy network from a slow dependency. */
import type { Socket } from "node:net";
import { type SegmentCounts, segmentCountsOf } from "../../shared/network/socket-calls.ts";
import type { PacketCounts } from "../../telemetry/core/traffic-report.ts";

/** The connections take turns, so that thousands of them cost no more than this many. */
const MAX_READINGS = 128;

/** The callers of one process report in the same moment of each second, and share one sample. */
const SAMPLE_MS = 500;

/** After a loss, an address is reported for this long, which shows whether the loss continues. */
const REPORTED_MS = 120_000;

interface FollowedSocket {
  readonly from: string;
  readonly address: string;
  /** The counts at the last reading; `undefined` before the first. */
  former?: Pick<PacketCounts, "sent" | "lost">;
}

export class PacketLossMeter {
  readonly #read: (socket: Socket) => SegmentCounts | undefined;
  readonly #sockets = new Map<Socket, FollowedSocket>();
  readonly #lostAtMs = new Map<string, number>();
  #sample = new Map<string, PacketCounts>();
  #sampledAtMs = Number.NEGATIVE_INFINITY;

  constructor(read: (socket: Socket) => SegmentCounts | undefined = segmentCountsOf) {
    this.#read = read;
  }

  follow(socket: Socket, address: string): void {
    this.#sockets.set(socket, { from: socket.localAddress ?? "", address });
    socket.on("close", () => this.#sockets.delete(socket));
  }

  /**
   * Returns the packets to an address between the last two samples, if the address had a recent loss. Each count is
   * returned once, so that only one service reports it.
   */
  take(address: string, nowMs: number): PacketCounts | undefined {
    if (nowMs - this.#sampledAtMs >= SAMPLE_MS) {
      this.#sampledAtMs = nowMs;
      this.#sample = this.#takeSample(nowMs);
    }
    const counts = this.#sample.get(address);
    this.#sample.delete(address);
    return counts;
  }

  #takeSample(nowMs: number): Map<string, PacketCounts> {
    const sums = new Map<string, PacketCounts>();
    for (const [socket, followed] of this.#sockets.entries().take(MAX_READINGS).toArray()) {
      this.#sockets.delete(socket);
      this.#sockets.set(socket, followed);
      const { from, address } = followed;
      const { sent, lost } = this.#newPackets(socket, followed);
      if (lost > 0) this.#lostAtMs.set(address, nowMs);
      if (sent === 0) continue;
      const sum = sums.get(address) ?? { sent: 0, lost: 0 };
      sums.set(address, { from, address, sent: sum.sent + sent, lost: sum.lost + lost });
    }
    for (const [address, atMs] of this.#lostAtMs)
      if (nowMs - atMs > REPORTED_MS) this.#lostAtMs.delete(address);
    for (const address of sums.keys()) if (!this.#lostAtMs.has(address)) sums.delete(address);
    return sums;
  }

  #newPackets(socket: Socket, followed: FollowedSocket): Pick<PacketCounts, "sent" | "lost"> {
    const counts = this.#read(socket);
    // Until the server has responded, a resent packet may only mean that its accept queue is full.
    if (!counts?.dataReceived || counts.duplicates === undefined) return { sent: 0, lost: 0 };
    // Linux also resends a packet whose acknowledgement is merely late.
    const now = { sent: counts.dataSent, lost: counts.resent - counts.duplicates };
    const { former = now } = followed;
    followed.former = now;
    // The kernel's counters wrap around, and a duplicate can be reported after the reading that counted it as lost.
    return { sent: (now.sent - former.sent) >>> 0, lost: Math.max(0, now.lost - former.lost) };
  }
}

/** The network belongs to the machine, so all pools share the meter. */
export const PACKET_LOSS: PacketLossMeter = new PacketLossMeter();
