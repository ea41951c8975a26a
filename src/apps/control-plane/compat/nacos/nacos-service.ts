import type { Principal } from "../../../../shared/listener/authorizer.ts";

/** A request or a response of Nacos' protocol. */
export interface NacosMessage {
  /** `InstanceRequest`, for example. */
  readonly type: string;
  /** The parsed JSON body. */
  readonly body: unknown;
}

/** The stream on which the server pushes messages to a client. */
export interface NacosSink {
  /** Resolves when the stream can accept more messages, or has closed. */
  send(message: NacosMessage): Promise<void>;
  /** Ends the stream with an error. The client then reconnects to its next known server. */
  fail(error: unknown): void;
}

/** The handler for the events of a client's open stream. */
export interface NacosConnection {
  /** Called when the client sends a message on the stream. */
  message(): void;
  /** @param hasLeft whether the client closed the stream deliberately; after any other close, the client reconnects */
  closed(hasLeft: boolean): void;
}

/** The server side of Nacos' protocol. A client's requests and its stream share one connection. */
export interface NacosApi {
  /** Also resolves for a rejected request, with an error message. */
  request(caller: Principal, message: NacosMessage): Promise<NacosMessage>;
  /** @throws MeshError if this replica accepts no more clients */
  connect(caller: Principal, sink: NacosSink): NacosConnection;
}
