import type { Address, Protocol } from "./instance.ts";
import type { EndpointTls } from "./mesh-tls.ts";

/** The endpoint of one attempt. */
export interface AttemptTarget {
  readonly address: Address;
  readonly port: number;
  /** The protocol that the endpoint accepts on this port. */
  readonly protocol: Protocol;
  /** Key of the connection pool: identifies one process of one endpoint. */
  readonly key: string;
  /** The TLS settings for the connection. Default: plaintext. */
  readonly tls?: EndpointTls | undefined;
  /** The local IP address of the connection. Default: the system chooses. */
  readonly sourceAddress?: string | undefined;
}
