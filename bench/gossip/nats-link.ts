import { connect, createServer, type Socket } from "node:net";
import { freePort } from "../../test/support/harness/free-port.ts";

/** A relay in front of NATS. */
export class NatsLink {
  /** The delay in each direction. Only raise it while data flows, because data would otherwise change its order. */
  delayMs = 0;
  url: string;
  readonly #sockets = new Set<Socket>();
  readonly #server = createServer((near) => this.#accept(near));
  readonly #port: number;
  #isCut = false;

  private constructor(natsUrl: string) {
    this.url = natsUrl;
    this.#port = Number(new URL(natsUrl).port);
  }

  /** @param isUsed if false, `url` names the NATS server itself */
  static async start(natsUrl: string, isUsed: boolean): Promise<NatsLink> {
    const link = new NatsLink(natsUrl);
    const port = await freePort();
    await new Promise<void>((resolve) => link.#server.listen(port, "127.0.0.1", resolve));
    if (isUsed) link.url = `nats://127.0.0.1:${port}`;
    return link;
  }

  /** Closes all connections, and refuses new ones until `mend`. */
  cut(): void {
    this.#isCut = true;
    for (const socket of this.#sockets) socket.destroy();
  }

  mend(): void {
    this.#isCut = false;
  }

  close(): void {
    this.cut();
    this.#server.close();
  }

  #accept(near: Socket): void {
    if (this.#isCut) return void near.destroy();
    const far = connect(this.#port, "127.0.0.1");
    this.#pass(near, far);
    this.#pass(far, near);
  }

  #pass(from: Socket, to: Socket): void {
    this.#sockets.add(from.setNoDelay());
    from.on("error", () => undefined);
    from.on("close", () => {
      this.#sockets.delete(from);
      to.destroy();
    });
    from.on("data", (data) => {
      if (this.delayMs === 0) to.write(data);
      else setTimeout(() => to.write(data), this.delayMs);
    });
  }
}
