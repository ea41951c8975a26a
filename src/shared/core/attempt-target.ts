import type { Address, Protocol } from "./instance.ts";
import type { EndpointTls } from "./mesh-tls.ts";

/**
 * The interface between listeners, which speak to clients, and the request path, which chooses endpoints.
 * Uses callbacks on long-lived objects instead of promises, because every request passes through it.
 */

/** The endpoint of one attempt. */
export interface AttemptTarget {
  readonly address: Address;
  readonly port: number;
  /** The protocol that the endpoint accepts on this port. */
  readonly protocol: Protocol;
  /** Key of the connection pool: identifies one process of one endpoint. */
  readonly key: string;
  /** Default: plaintext. */
  readonly tls?: EndpointTls | undefined;
  /** The local IP address of the connection. Default: the system chooses. */
  readonly sourceAddress?: string | undefined;
}
