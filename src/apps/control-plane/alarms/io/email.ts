import type { SMTPTransportOptions } from "nodemailer";
import { splitHostPort } from "../../../../shared/core/host-port.ts";
import { errorText } from "../../../../shared/network/error-text.ts";
import type { SendResult } from "../alarm-channel.ts";
import type { AlarmNotice } from "../core/alarm.ts";
import { noticeText, noticeTitle } from "../core/notice-text.ts";

const TIMEOUT_MS = 10_000;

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
}

export interface MailEnvelope {
  readonly from: string;
  readonly to: readonly string[];
}

/** Sends one email to `recipient`. The `To` header lists all recipients. Never rejects. */
export async function sendMail(
  server: MailServer,
  { from, to }: MailEnvelope,
  recipient: string,
  notice: AlarmNotice,
): Promise<SendResult> {
  // Imported lazily, because most control planes send no email.
  const { createTransport } = await import("nodemailer");
  const transport = createTransport(transportOptions(server));
  try {
    const [subject, text] = [noticeTitle(notice), noticeText(notice)];
    await transport.sendMail({
      from,
      to: [...to],
      envelope: { from, to: recipient },
      subject,
      text,
    });
    return { isSent: true };
  } catch (error) {
    const isRefused = error instanceof Error && "rejected" in error;
    const what = isRefused ? ` rejected ${recipient}` : "";
    return { isSent: false, problem: `${server.server}${what}: ${errorText(error)}` };
  } finally {
    transport.close();
  }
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
    tls: { ...(ca && { ca }), ...(serverName && { servername: serverName }) },
    connectionTimeout: TIMEOUT_MS,
    greetingTimeout: TIMEOUT_MS,
    socketTimeout: TIMEOUT_MS,
  };
}
