import type { Socket } from "node:net";
import type { CloseEvent, MeteredConnection } from "../../../../telemetry/core/connection-meter.ts";

/** Measures an upgraded connection by its socket's counters, because the application uses the socket directly. */
export class SocketMeter implements MeteredConnection {
  readonly #socket: Socket;
  readonly #requestBytes: number;
  readonly #responseBytes: number;
  #firstEnd: CloseEvent | undefined;

  constructor(socket: Socket) {
    this.#socket = socket;
    this.#requestBytes = socket.bytesWritten;
    // The bytes that followed the response head are still in the socket's buffer.
    this.#responseBytes = socket.bytesRead - socket.readableLength;
    socket.prependOnceListener("end", () => {
      this.#firstEnd ??= socket.writableEnded ? "client" : "instance";
    });
  }

  /** Closes the connection on behalf of the mesh. */
  cut(why: string): void {
    this.#firstEnd ??= "mesh";
    // The application may have no error listener on an upgraded socket.
    this.#socket.on("error", () => undefined).destroy(new Error(why));
  }

  get sentBytes(): number {
    return this.#socket.bytesWritten - this.#requestBytes;
  }

  get receivedBytes(): number {
    return this.#socket.bytesRead - this.#responseBytes;
  }

  get isAsked(): boolean {
    return this.sentBytes > 0;
  }

  get isAnswered(): boolean {
    return this.receivedBytes > 0;
  }

  get closeEvent(): CloseEvent | undefined {
    const { errored } = this.#socket;
    // An error without a system call comes from the application, which has destroyed the socket.
    return this.#firstEnd ?? (errored && "syscall" in errored ? "reset" : undefined);
  }
}
