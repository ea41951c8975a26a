import type { ConnectionOptions } from "node:tls";
import { connect, type NatsConnection } from "nats";
import { joinHostPort } from "../core/host-port.ts";
import type { Random } from "../core/random.ts";
import { clientTlsOptions, serverIdentity } from "../listener/tls-options.ts";
import type { Clock } from "../timing/clock.ts";
import type { ClientCertificates } from "../tls/certificates.ts";
import { authenticatorFor } from "./nats-authenticator.ts";
import { findServer } from "./nats-greeting.ts";
import type { NatsServer, NatsSettings } from "./nats-settings.ts";

/** A server that is silent for this long is frozen or behind a firewall, and the next one is tried. */
export const DIAL_TIMEOUT_MS = 3_000;

/** With two unanswered pings allowed, a dead link is noticed within 10 to 15 s. NATS' default is 2 minutes. */
export const PING_INTERVAL_MS = 5_000;

const MAX_PINGS_UNANSWERED = 2;

export interface NatsDialOptions extends NatsSettings {
  /** The replica's name in the NATS server's monitoring. */
  readonly name: string;
  /** Prefix of the subjects for replies; the server must permit them. */
  readonly inboxPrefix: string;
  /** Enforces TLS whatever the URLs say. Read anew at each connect. */
  readonly certificates?: ClientCertificates | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly dialTimeoutMs?: number | undefined;
  readonly pingIntervalMs?: number | undefined;
}

/**
 * Opens a connection to one server, with automatic reconnects disabled. When the `nats` client reconnects, it drops
 * messages published meanwhile, stops after two equal authentication errors, and keeps using the original certificates
 * and secrets.
 */
export async function dialNats(
  server: NatsServer,
  options: NatsDialOptions,
): Promise<NatsConnection> {
  const timeout = options.dialTimeoutMs ?? DIAL_TIMEOUT_MS;
  const authenticator = authenticatorFor(options, server);
  const { certificates, clock, random } = options;
  const greeting = { clock, random, tls: () => tlsOptions(server, certificates) };
  const { address, hasTls, isTlsFirst } = await findServer(server, timeout, greeting);
  // Given TLS options, the client rejects a server without TLS, so that an attacker cannot strip configured TLS.
  // Otherwise TLS is used if the server offers it, which is the client's default.
  const usesTls = certificates !== undefined || server.isTls || hasTls;
  const tls: object = { ...(usesTls && greeting.tls()), handshakeFirst: isTlsFirst };
  return await connect({
    servers: joinHostPort(address, server.port),
    name: options.name,
    inboxPrefix: options.inboxPrefix,
    timeout,
    pingInterval: options.pingIntervalMs ?? PING_INTERVAL_MS,
    maxPingOut: MAX_PINGS_UNANSWERED,
    reconnect: false,
    maxReconnectAttempts: 0,
    ignoreClusterUpdates: true,
    // `findServer` has already resolved the host name.
    resolve: false,
    noEcho: true,
    noAsyncTraces: true,
    ...(usesTls && { tls }),
    ...(authenticator && { authenticator }),
  });
}

function tlsOptions(
  server: NatsServer,
  certificates: ClientCertificates | undefined,
): ConnectionOptions {
  // Without `host`, the client would verify the certificate against "localhost" when dialling an IP address.
  return { ...serverIdentity(server.host), ...clientTlsOptions(certificates?.current()) };
}
