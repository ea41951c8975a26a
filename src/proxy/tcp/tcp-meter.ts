import { ConnectionMeter } from "../../telemetry/core/connection-meter.ts";
import { detectClientProtocol } from "./detect-protocol.ts";

/** Enough for the start of a request line, and for the head of an agent's error response. */
const INSPECTED_BYTES = 512;

/** Matches the response of an agent that cannot parse a request, or that waited in vain for the end of its head. */
const AGENT_REJECTION = /^HTTP\/1\.1 [45]\d\d .*\r\nx-weir-reason: (?:BR|DT)\r\n/s;

/** Also detects a client of another protocol that reaches an agent's HTTP port. Inspects only the first read of each side. */
export class TcpMeter extends ConnectionMeter {
  isProtocolMismatch = false;
  #isOtherProtocol = false;

  override sent(bytes: Buffer): void {
    if (this.sentBytes === 0)
      this.#isOtherProtocol = detectClientProtocol(bytes.subarray(0, INSPECTED_BYTES)) === "other";
    super.sent(bytes);
  }

  override received(bytes: Buffer): void {
    if (this.receivedBytes === 0 && this.#isOtherProtocol)
      this.isProtocolMismatch = AGENT_REJECTION.test(bytes.toString("latin1", 0, INSPECTED_BYTES));
    super.received(bytes);
  }
}
