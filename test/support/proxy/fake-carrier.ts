import { Socket } from "node:net";
import { FrameOutput } from "../../../src/proxy/http2/frame-output.ts";
import { DATA, RST_STREAM } from "../../../src/proxy/http2/frames.ts";
import type {
  Http2Stream,
  StreamConnection,
  StreamHandler,
} from "../../../src/proxy/http2/http2-stream.ts";
import { Http2LinkStats } from "../../../src/proxy/http2/receive-window.ts";

/** Records a stream's frames instead of sending them. */
class WrittenOutput extends FrameOutput {
  readonly said: string[] = [];
  text = "";

  override frame(
    type: number,
    flags: number,
    _id: number,
    payload: Buffer,
    from: number,
    to: number,
  ): void {
    const name = type === DATA ? "DATA" : `FRAME ${type}`;
    const text = payload.toString("latin1", from, to);
    if (type === DATA) this.text += text;
    this.#say([name, text, flags % 2 === 1 ? "END" : ""]);
  }

  override headers(flags: number, _id: number, block: Buffer): void {
    this.#say(["HEADERS", block.toString(), flags % 2 === 1 ? "END" : ""]);
  }

  override number(type: number, _id: number, value: number): void {
    this.#say([type === RST_STREAM ? "RST_STREAM" : "WINDOW_UPDATE", String(value)]);
  }

  #say(words: readonly string[]): void {
    this.said.push(words.filter((word) => word !== "").join(" "));
  }
}

/** A fake HTTP/2 connection for one stream, which records frames instead of sending them. */
export class FakeStreamConnection implements StreamConnection {
  readonly output = new WrittenOutput(new Socket());
  readonly link = new Http2LinkStats();
  sendWindow: number;
  readonly answers: boolean;
  readonly blocked = new Set<Http2Stream>();
  heldBytes = 0;
  readonly forgotten: Http2Stream[] = [];

  constructor(sendWindow: number, answers: boolean) {
    this.sendWindow = sendWindow;
    this.answers = answers;
  }

  /** A short description of each sent frame. */
  get said(): readonly string[] {
    return this.output.said;
  }

  /** All data that was sent. */
  get text(): string {
    return this.output.text;
  }

  /** Number of frames that ended their stream. */
  get endCount(): number {
    return this.said.filter((frame) => frame.endsWith("END")).length;
  }

  carried(): void {}
  resetSent(): void {}

  forget(stream: Http2Stream): void {
    this.forgotten.push(stream);
  }
}

/** A `StreamHandler` that only counts the bytes sent. */
export class FakeStreamHandler implements StreamHandler {
  sentBytes = 0;

  data(): void {}
  reset(): void {}
  lost(_detail: string, _isRefused: boolean): void {}
  overdue(): void {}

  sent(byteCount: number): void {
    this.sentBytes += byteCount;
  }
}
