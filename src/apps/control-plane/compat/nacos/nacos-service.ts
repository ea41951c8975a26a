import type { Principal } from "../../../../shared/listener/authorizer.ts";

export interface NacosMessage {
  /** The Nacos message type, such as `InstanceRequest`. */
  readonly type: string;
  readonly body: unknown;
}

/** The stream on which the server pushes messages to a client. */
export interface NacosSink {
  /** Resolves when the stream can accept more messages, or has closed. */
  send(message: NacosMessage): Promise<void>;
  /** Ends the stream with an error. The client then reconnects to its next known server. */
  fail(error: unknown): void;
}

export interface NacosConnection {
  message(): void;
  /** @param hasLeft whether the client closed the stream deliberately; after any other close, the client reconnects */
  closed(hasLeft: boolean): void;
}

/** The server side of Nacos' protocol. A client's requests and its stream share one connection. */
export interface NacosApi {
  /** Handles a request. A rejected request also resolves, with an error message. */
  request(caller: Principal, message: NacosMessage): Promise<NacosMessage>;
  /** @throws MeshError if this replica accepts no more clients */
  connect(caller: Principal, sink: NacosSink): NacosConnection;
}
