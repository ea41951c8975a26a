import type { Principal } from "../../../../../ports/authorizer.ts";

/** A request or an answer of Nacos' protocol. */
export interface NacosMessage {
  /** `InstanceRequest`, for example. */
  readonly type: string;
  /** Its fields, as read from JSON. */
  readonly body: unknown;
}

/** The stream on which the server speaks to a client. */
export interface NacosSink {
  /** Resolves when the client takes more, or is gone. */
  send(message: NacosMessage): Promise<void>;
  /** Clients then connect again, to the next server that they know. */
  fail(error: unknown): void;
}

/** A client whose stream is open. */
export interface NacosConnection {
  /** An answer of the client. */
  message(): void;
  /** @param hasLeft whether the client ended it; one whose connection broke, or that was sent away, comes back */
  closed(hasLeft: boolean): void;
}

/** Nacos' server, as its clients see it. A client's requests and its stream share one connection. */
export interface NacosApi {
  /** Resolves for what is refused, too. */
  request(caller: Principal, message: NacosMessage): Promise<NacosMessage>;
  /** @throws MeshError when this replica takes no more clients */
  connect(caller: Principal, sink: NacosSink): NacosConnection;
}
