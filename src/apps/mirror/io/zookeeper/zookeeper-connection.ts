import type { Socket } from "node:net";
import { dial } from "../../../../shared/listener/dial.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import { encodeInt, JuteReader } from "./jute.ts";

/** The session timeout. Expiry is harmless, because the session owns no ephemeral nodes. */
const SESSION_MS = 10_000;
const PING_MS = 3_000;

/** Idle time is counted in ticks, so that a pause of this process is not mistaken for a server timeout. */
const TICK_MS = 1_000;

/** The server responds to each ping, so it is considered dead after this long without data. */
const SILENCE_MS = 8_000;

/** The timeout for the first response. A server that is starting may accept a connection and never respond. */
const OPENING_MS = 3_000;

/** ZooKeeper's default limit is 1 MB, but a folder of 100,000 entries needs 4 MB. */
const MAX_MESSAGE_BYTES = 16 * 1024 * 1024;

const PING = { xid: -2, type: 11 };
const EVENT_XID = -1;
const CLOSE = -11;

/** Error codes that callers handle. Source: KeeperException.Code. */
export const NO_NODE = -101;
export const NO_AUTH = -102;
export const BAD_VERSION = -103;
export const NODE_EXISTS = -110;

export class ZookeeperError extends Error {
  override readonly name = "ZookeeperError";
  readonly code: number;

  constructor(code: number) {
    const cause = code === NO_AUTH ? ": the node's ACL does not allow it" : "";
    super(`ZooKeeper refused a request with code ${code}${cause}`);
    this.code = code;
  }
}

interface Call {
  resolve(answer: JuteReader): void;
  reject(error: Error): void;
}

export interface ConnectionListener {
  /** Called when a watched node or its children change. Each ZooKeeper watch fires only once. */
  changed(path: string): void;
  /** Called once when the connection fails, as the final callback. Not called after `close`. */
  ended(error: Error): void;
}

/** One session with a ZooKeeper server, which ends with its connection. */
export class ZookeeperConnection {
  readonly #socket: Socket;
  readonly #clock: Clock;
  readonly #listener: ConnectionListener;
  readonly #calls = new Map<number, Call>();
  #received: Buffer = Buffer.alloc(0);
  #isOpen = false;
  #isOver = false;
  #xid = 0;
  #silentMs = 0;
  #cancelTick: () => void = () => undefined;

  /** @param server `host:port` */
  constructor(server: string, clock: Clock, listener: ConnectionListener) {
    this.#clock = clock;
    this.#listener = listener;
    this.#socket = dial(server);
    this.#socket.on("error", (error) => this.#end(error));
    this.#socket.on("close", () => this.#end(new Error("the server closed the connection")));
    this.#socket.on("data", (bytes: Buffer) => this.#read(bytes));
    // The connect request: protocol version 0, last seen zxid 0, and a new session without a password.
    this.#send([
      encodeInt(0),
      Buffer.alloc(8),
      encodeInt(SESSION_MS),
      Buffer.alloc(8),
      encodeInt(0),
    ]);
    this.#tick(TICK_MS);
  }

  /** @throws ZookeeperError, or another Error when the connection is lost */
  call(type: number, ...fields: readonly Buffer[]): Promise<JuteReader> {
    return new Promise((resolve, reject) => {
      if (this.#isOver) {
        reject(new Error("the connection to ZooKeeper is closed"));
        return;
      }
      const xid = ++this.#xid;
      this.#calls.set(xid, { resolve, reject });
      this.#send([encodeInt(xid), encodeInt(type), ...fields]);
    });
  }

  close(): void {
    if (this.#isOver) return;
    this.#send([encodeInt(++this.#xid), encodeInt(CLOSE)]);
    this.#release(new Error("the connection to ZooKeeper was closed"));
    // Time out the close, because a frozen or unreachable server would never complete it.
    this.#socket.setTimeout(OPENING_MS, () => this.#socket.destroy()).end();
  }

  /** Sends pings and detects an unresponsive server. A socket timeout would be reset by each outgoing ping. */
  #tick(ageMs: number): void {
    this.#cancelTick = this.#clock.after(TICK_MS, () => {
      this.#silentMs += TICK_MS;
      if (this.#silentMs >= (this.#isOpen ? SILENCE_MS : OPENING_MS))
        return this.#end(new Error("the server is silent"));
      if (ageMs % PING_MS === 0) this.#send([encodeInt(PING.xid), encodeInt(PING.type)]);
      this.#tick(ageMs + TICK_MS);
    });
  }

  #send(fields: readonly Buffer[]): void {
    const message = Buffer.concat(fields);
    this.#socket.write(Buffer.concat([encodeInt(message.length), message]));
  }

  #read(bytes: Buffer): void {
    this.#silentMs = 0;
    this.#received = Buffer.concat([this.#received, bytes]);
    try {
      while (!this.#isOver && this.#received.length >= 4) {
        const length = this.#received.readInt32BE();
        if (length < 0 || length > MAX_MESSAGE_BYTES) throw new RangeError("is this ZooKeeper?");
        if (this.#received.length < 4 + length) return;
        const message = new JuteReader(this.#received.subarray(4, 4 + length));
        this.#received = this.#received.subarray(4 + length);
        // Skip the first message, which contains only the session's id and timeout.
        if (this.#isOpen) this.#take(message);
        this.#isOpen = true;
      }
    } catch (error) {
      this.#end(new Error("the server sent what cannot be read", { cause: error }));
    }
  }

  #take(message: JuteReader): void {
    const xid = message.int();
    // Skip the zxid, the number of the server's last change.
    message.skip(8);
    const code = message.int();
    if (xid === EVENT_XID) {
      // Skip the event type and the session state.
      message.skip(8);
      const path = message.text();
      // Deferred, so that responses received before this event are processed first.
      setImmediate(() => this.#isOver || this.#listener.changed(path));
      return;
    }
    const call = this.#calls.get(xid);
    this.#calls.delete(xid);
    if (code === 0) call?.resolve(message);
    else call?.reject(new ZookeeperError(code));
  }

  #end(error: Error): void {
    if (this.#isOver) return;
    this.#release(error);
    this.#socket.destroy();
    this.#listener.ended(error);
  }

  #release(error: Error): void {
    this.#isOver = true;
    this.#cancelTick();
    for (const { reject } of this.#calls.values()) reject(error);
    this.#calls.clear();
  }
}
