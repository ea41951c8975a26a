import { lookup } from "node:dns/promises";
import type { Socket } from "node:net";
import { type ConnectionOptions, connect as connectTls } from "node:tls";
import { joinHostPort } from "../core/host-port.ts";
import { parseJsonOrUndefined } from "../core/parse-json.ts";
import { startPeerTimeout } from "../core/peer-timeout.ts";
import type { Random } from "../core/random.ts";
import { dial } from "../listener/dial.ts";
import type { Clock } from "../timing/clock.ts";
import { shuffled } from "./shuffled.ts";
import { TimedOutError, withNatsTimeout } from "./within-time.ts";

/** The size limit of a NATS greeting. It usually has 500 bytes, or a few thousand with the URLs of a large cluster. */
const MAX_GREETING_BYTES = 64 * 1024;

/**
 * The wait for a plaintext greeting before a TLS-first connection is also tried. A slow server only costs an extra
 * connection.
 */
const TLS_FIRST_AFTER_MS = 250;

export class NotNatsError extends Error {
  override readonly name = "NotNatsError";
}

export interface NatsGreeting {
  /** The host's IP address that responded. */
  readonly address: string;
  /** The server offers or requires TLS. */
  readonly hasTls: boolean;
  /** Whether the server greets only after the TLS handshake, as set by `handshake_first` in its configuration. */
  readonly isTlsFirst: boolean;
}

export interface NatsGreetingOptions {
  readonly clock: Clock;
  readonly random: Random;
  /** Returns the TLS options for a server that requires the handshake before its greeting. */
  readonly tls: () => ConnectionOptions;
}

/**
 * Finds an address of the host at which a NATS server sends its INFO line. The `nats` library is not used for this,
 * because it never closes a socket whose server accepts and then stays silent. Each attempt at a frozen server would
 * leak a file descriptor. The library also ignores /etc/hosts.
 * @param timeoutMs the timeout for resolving the name, and again for each address
 * @throws the failure of the last address
 */
export async function findNatsServerAddress(
  { host, port }: { readonly host: string; readonly port: number },
  timeoutMs: number,
  options: NatsGreetingOptions,
): Promise<NatsGreeting> {
  const { clock, random } = options;
  const addresses = await withNatsTimeout(
    addressesOf(host),
    timeoutMs,
    clock,
    "resolving its name",
  );
  let last: unknown;
  for (const address of shuffled(addresses, random)) {
    try {
      const { line, isTlsFirst } = await greet(address, port, timeoutMs, options);
      return { address, hasTls: hasTls(line) || isTlsFirst, isTlsFirst };
    } catch (error) {
      last = error;
    }
  }
  throw last ?? new NotNatsError(`${host} has no address`);
}

async function addressesOf(host: string): Promise<string[]> {
  return (await lookup(host, { all: true })).map(({ address }) => address);
}

/**
 * Reads the server's greeting. A server with `handshake_first` is silent until the client starts TLS, so a TLS
 * connection is also tried if the plaintext one stays silent. The first greeting wins. Always closes both connections.
 */
function greet(
  address: string,
  port: number,
  timeoutMs: number,
  { clock, tls }: NatsGreetingOptions,
): Promise<{ readonly line: string; readonly isTlsFirst: boolean }> {
  return new Promise((resolve, reject) => {
    const plain = dial(joinHostPort(address, port));
    let secure: Socket | undefined;
    let plainFailure: Error | undefined;
    let tlsFailure: Error | undefined;
    let openCount = 1;
    const end = (): void => {
      cancelTls();
      cancelTimeout();
      plain.destroy();
      secure?.destroy();
    };
    const greeted = (isTlsFirst: boolean) => (line: string) => {
      end();
      resolve({ line, isTlsFirst });
    };
    const fail = (error: Error): void => {
      end();
      reject(tlsFailure ?? plainFailure ?? error);
    };
    const cancelTls = clock.after(Math.min(TLS_FIRST_AFTER_MS, timeoutMs / 2), () => {
      try {
        secure = connectTls({ ...tls(), host: address, port });
      } catch (error) {
        if (!(error instanceof Error)) throw error;
        tlsFailure = error;
        return;
      }
      openCount++;
      readGreeting(secure, greeted(true), (error) => {
        if (isTlsRefusal(error)) tlsFailure = error;
        if (--openCount === 0) fail(error);
      });
    });
    const cancelTimeout = startPeerTimeout(clock, timeoutMs, () => {
      const how = plain.connecting
        ? "it does not answer: check the network and firewalls"
        : "it accepts connections but sends nothing: is it overloaded or frozen?";
      fail(new TimedOutError(how));
    });
    readGreeting(plain, greeted(false), (error) => {
      plainFailure = error;
      if (--openCount === 0) fail(error);
    });
  });
}

/** Reads the INFO line, and calls exactly one of the two callbacks once. */
function readGreeting(
  socket: Socket,
  greeted: (line: string) => void,
  failed: (error: Error) => void,
): void {
  let text = "";
  let isOver = false;
  const end = (error?: Error): void => {
    if (isOver) return;
    isOver = true;
    if (error === undefined) greeted(text.slice(0, text.indexOf("\r\n")));
    else failed(error);
  };
  socket.on("error", end);
  socket.on("close", () => end(new NotNatsError("it closed the connection without a greeting")));
  socket.on("data", (chunk: Buffer) => {
    text += chunk.toString("latin1");
    if (!"INFO ".startsWith(text.slice(0, 5).toUpperCase()) || text.length > MAX_GREETING_BYTES) {
      end(new NotNatsError("it does not speak NATS"));
    } else if (text.includes("\r\n")) end();
  });
}

/** Whether an error shows that the peer speaks TLS but the handshake was rejected. Network errors do not count. */
function isTlsRefusal(error: Error): boolean {
  const code = "code" in error ? String(error.code) : "";
  return code !== "" && !/^E[A-Z]+$|WRONG_VERSION|PACKET_LENGTH/.test(code);
}

function hasTls(line: string): boolean {
  const info = parseJsonOrUndefined(line.slice("INFO ".length));
  if (info === undefined) throw new NotNatsError("its greeting cannot be parsed");
  if (typeof info !== "object" || info === null) return false;
  const isRequired = "tls_required" in info && info.tls_required === true;
  return isRequired || ("tls_available" in info && info.tls_available === true);
}
