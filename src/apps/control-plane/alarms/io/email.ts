import { once } from "node:events";
import { connect, isIP, type Socket } from "node:net";
import { hostname } from "node:os";
import type { SMTPTransportOptions } from "nodemailer";
import { splitHostPort } from "../../../../shared/core/host-port.ts";
import { errorText } from "../../../../shared/network/error-text.ts";
import { SerialQueue } from "../../../../shared/timing/serial-queue.ts";
import { clientSecureContext } from "../../../../shared/tls/client-context.ts";
import type { SendResult } from "../alarm-channel.ts";
import type { AlarmNotice } from "../core/alarm.ts";
import { noticeText, noticeTitle, sanitizeLine } from "../core/notice-text.ts";

const CONNECT_TIMEOUT_MS = 10_000;

/**
 * The timeouts of RFC 5321, section 4.5.3.2. A server may store a message long before it confirms the message, so a
 * client that gives up earlier sends duplicates.
 */
const GREETING_TIMEOUT_MS = 300_000;
const REPLY_TIMEOUT_MS = 600_000;

/** The SMTP port that uses implicit TLS. Other ports use STARTTLS. */
const TLS_PORT = 465;

export interface MailServer {
  /** The SMTP server as `host:port`. */
  readonly server: string;
  readonly user?: string | undefined;
  readonly password?: string | undefined;
  /** Defaults to true if a password is set, so that the password is not sent in plaintext. */
  readonly requireTls?: boolean | undefined;
  /** The CA certificate to trust, in PEM format. */
  readonly ca?: string | undefined;
  /** The name in the server's certificate; default: the host. */
  readonly serverName?: string | undefined;
  /** The name that Weir gives in its EHLO command; default: `defaultClientName`. */
  readonly clientName?: string | undefined;
}

export interface MailEnvelope {
  readonly from: string;
  readonly to: readonly string[];
}

interface Mail extends MailEnvelope {
  readonly subject: string;
  readonly text: string;
}

/** Returns the result of one SMTP transaction for one of its recipients. */
type ResultFor = (recipient: string) => SendResult;

/**
 * Sends email over one connection at a time, because servers limit the connections of a client (Exchange Online allows
 * three). Recipients of the same text share one SMTP transaction, so they do not wait for each other.
 */
export class MailSender {
  readonly #server: () => MailServer;
  readonly #envelope: MailEnvelope;
  readonly #queue = new SerialQueue();
  /** The transactions that have not started, by their text. Each recipient waits for at most one. */
  readonly #waiting = new Map<string, { recipients: string[]; sent: Promise<ResultFor> }>();

  /** @param server is called for each transaction, so that secrets can be rotated */
  constructor(server: () => MailServer, envelope: MailEnvelope) {
    this.#server = server;
    this.#envelope = envelope;
  }

  /**
   * Sends the notice to `recipient`. The `To` header lists all recipients.
   * @param signal must be the same for all recipients, because it aborts their shared transaction
   */
  async send(recipient: string, notice: AlarmNotice, signal?: AbortSignal): Promise<SendResult> {
    const mail = { ...this.#envelope, subject: noticeTitle(notice), text: noticeText(notice) };
    let transaction = this.#waiting.get(mail.text);
    if (transaction === undefined) {
      const recipients: string[] = [];
      const sent = this.#queue.run(() => {
        this.#waiting.delete(mail.text);
        return sendMail(this.#server(), mail, recipients, signal);
      });
      transaction = { recipients, sent };
      this.#waiting.set(mail.text, transaction);
    }
    transaction.recipients.push(recipient);
    return (await transaction.sent)(recipient);
  }
}

async function sendMail(
  server: MailServer,
  mail: Mail,
  recipients: string[],
  signal: AbortSignal | undefined,
): Promise<ResultFor> {
  // Imported lazily, because most control planes send no email.
  const [{ createTransport }, { default: MimeNode }] = await Promise.all([
    import("nodemailer"),
    import("nodemailer/lib/mime-node"),
  ]);
  let outcome: { rejectedErrors?: readonly { recipient?: string | undefined }[] | undefined };
  let failure: unknown;
  // Weir opens the socket itself, to learn its local address and to abort the transaction at shutdown.
  const socket = connect({ ...splitHostPort(server.server), ...(signal && { signal }) });
  try {
    await connected(socket);
    const name = server.clientName ?? defaultClientName(hostname(), socket.localAddress ?? "");
    const transport = createTransport({ ...transportOptions(server), name, connection: socket });
    const envelope = { from: mail.from, to: recipients };
    outcome = await transport.sendMail({ ...mail, to: [...mail.to], envelope });
  } catch (error) {
    failure = error;
    // If the server rejects all recipients, the error lists the reason for each.
    outcome = Object(error);
  } finally {
    socket.destroy();
  }
  return (recipient) => {
    // Rejections name the address as it was sent: without a display name, and with a normalized domain.
    const addresses = new MimeNode().setEnvelope({ to: recipient }).getEnvelope().to;
    const rejection = outcome.rejectedErrors?.find((one) =>
      addresses.includes(one.recipient ?? ""),
    );
    if (rejection === undefined && failure === undefined) return { isSent: true };
    const what = rejection === undefined ? "" : ` rejected ${recipient}`;
    const problem = `${server.server}${what}: ${errorText(rejection ?? failure)}`;
    return { isSent: false, problem: sanitizeLine(problem) };
  };
}

async function connected(socket: Socket): Promise<void> {
  // Without a listener, an error that occurs before nodemailer takes over the socket would end the process.
  socket.on("error", () => undefined);
  const timeOut = (): Socket =>
    socket.destroy(new Error(`no connection within ${CONNECT_TIMEOUT_MS} ms`));
  const timer = setTimeout(timeOut, CONNECT_TIMEOUT_MS);
  await once(socket, "connect").finally(() => clearTimeout(timer));
}

/**
 * Returns the machine's fully qualified name, or else its address (RFC 5321, section 4.1.4). nodemailer's fallback is
 * `[127.0.0.1]`, which some relays refuse.
 */
export function defaultClientName(machineName: string, localAddress: string): string {
  const isQualified = machineName.includes(".") && isIP(machineName) === 0;
  if (isQualified && !machineName.startsWith("localhost.")) return machineName;
  return isIP(localAddress) === 6
    ? `[IPv6:${localAddress.replace(/%.*/, "")}]`
    : `[${localAddress}]`;
}

function transportOptions({ server, user, password, ...more }: MailServer): SMTPTransportOptions {
  const { host, port } = splitHostPort(server);
  const { requireTls = password !== undefined, ca, serverName } = more;
  return {
    host,
    port,
    secure: port === TLS_PORT,
    requireTLS: requireTls,
    ...(user !== undefined && { auth: { user, pass: password ?? "" } }),
    tls: {
      secureContext: clientSecureContext({ ca }),
      ...(serverName && { servername: serverName }),
    },
    // nodemailer counts the wait for the greeting towards the connection timeout.
    connectionTimeout: GREETING_TIMEOUT_MS,
    greetingTimeout: GREETING_TIMEOUT_MS,
    socketTimeout: REPLY_TIMEOUT_MS,
  };
}
