import { promisify } from "node:util";
import {
  type ClientOptions,
  type ClientUnaryCall,
  Metadata,
  type ServiceError,
  status,
} from "@grpc/grpc-js";
import { AuthClient, KVClient, LeaseClient, WatchClient } from "../../../../gen/etcd/rpc.ts";
import type { ChannelAccess } from "../../../../shared/grpc/client/channel-access.ts";

/** etcd normally responds in milliseconds, and times out by itself after 7 s without a leader. */
export const CALL_TIMEOUT_MS = 8_000;

const CHANNEL: ClientOptions = {
  "grpc.enable_retries": 0,
  "grpc.use_local_subchannel_pool": 1,
  // Detects a dead server after 15 s. etcd accepts at most one ping every 5 s.
  "grpc.keepalive_time_ms": 10_000,
  "grpc.keepalive_timeout_ms": 5_000,
  // A whole folder arrives in one message. This limit allows about 50,000 entries.
  "grpc.max_receive_message_length": 16 * 1024 * 1024,
  "grpc.enable_http_proxy": 0,
};

export interface EtcdUser {
  readonly name: string;
  readonly password: string;
}

type Unary<Request, Response> = (
  request: Request,
  metadata: Metadata,
  options: { deadline: number },
  callback: (error: ServiceError | null, response: Response) => void,
) => ClientUnaryCall;

export class EtcdClient {
  readonly kv: KVClient;
  readonly watch: WatchClient;
  readonly lease: LeaseClient;
  readonly metadata = new Metadata();
  readonly #auth: AuthClient;
  #user: EtcdUser | undefined;
  #login: Promise<void> | undefined;

  /** @throws MeshError when the certificates cannot be used */
  constructor(address: string, access: ChannelAccess) {
    // Without this header, a partitioned etcd member keeps its watches open but sends no events.
    // Source: go.etcd.io/etcd/client/v3, WithRequireLeader.
    this.metadata.set("hasleader", "true");
    const credentials = access.credentials();
    this.kv = new KVClient(address, credentials, CHANNEL);
    const sharing = { ...CHANNEL, channelOverride: this.kv.getChannel() };
    this.watch = new WatchClient(address, credentials, sharing);
    this.lease = new LeaseClient(address, credentials, sharing);
    this.#auth = new AuthClient(address, credentials, sharing);
  }

  /** Authenticates, and attaches the user's token to all later calls. */
  logIn(user: EtcdUser): Promise<void> {
    this.#user = user;
    // etcd rejects even a login if it carries an expired token.
    const metadata = this.metadata.clone();
    metadata.remove("token");
    // Concurrent calls share one login, because etcd's password check is slow by design.
    this.#login ??= this.#send(this.#auth.authenticate.bind(this.#auth), user, metadata)
      .then(({ token }) => this.metadata.set("token", token))
      .finally(() => {
        this.#login = undefined;
      });
    return this.#login;
  }

  /** Makes an attempt, and repeats it after a new login if the token is no longer valid. */
  async withValidToken<Response>(attempt: () => Promise<Response>): Promise<Response> {
    try {
      return await attempt();
    } catch (error) {
      if (this.#user === undefined || !isStaleToken(error as ServiceError)) throw error;
      await this.logIn(this.#user);
      return attempt();
    }
  }

  call<Request, Response>(method: Unary<Request, Response>, request: Request): Promise<Response> {
    return this.withValidToken(() => this.#send(method, request, this.metadata));
  }

  #send<Request, Response>(
    method: Unary<Request, Response>,
    request: Request,
    metadata: Metadata,
  ): Promise<Response> {
    return promisify(method)(request, metadata, { deadline: Date.now() + CALL_TIMEOUT_MS });
  }

  close(): void {
    this.kv.close();
  }
}

/** A token ends when it expires. A JWT also ends when any user or role changes. Source: etcd, api/v3rpc/rpctypes. */
function isStaleToken({ code, message }: ServiceError): boolean {
  return (
    code === status.UNAUTHENTICATED ||
    /invalid auth token|revision .* is old|user name is empty/.test(message)
  );
}
