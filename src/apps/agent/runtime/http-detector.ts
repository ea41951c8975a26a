import { connect } from "node:net";
import type { HostPort } from "../../../shared/core/host-port.ts";
import { dialOptions } from "../../../shared/listener/dial.ts";
import { errorCodeAndMessage } from "../../../shared/network/error-text.ts";
import { runProbeWithTimeout } from "../../../shared/probe/settle-probe.ts";

const TIMEOUT_MS = 3_000;

/** Servers must reject a request without a Host header, so the application never sees it. Source: RFC 9112, 3.2. */
const REQUEST = "OPTIONS * HTTP/1.1\r\n\r\n";

/** Matches the start of an HTTP/1 response, or of an HTTP/2 SETTINGS or GOAWAY frame, in hex. */
const HTTP_START = /^(48545450|00.{4}0[47]0000000000)/;

/** Matches the HTTP errors with which Go, nginx, Apache and Tomcat answer plaintext on a TLS port. */
const TLS_COMPLAINT = /to (an )?(HTTPS|SSL-enabled) (server|port)|requires TLS/;
const TLS_ALERT = "1503";

/**
 * Looks for evidence that a port does not speak plaintext HTTP.
 * @param maySend allows sending a request; otherwise only a server that speaks first is recognised
 * @returns the evidence, as a phrase that follows "the port"; `undefined` without evidence
 */
export async function detectNonHttp(
  { host, port }: HostPort,
  maySend: boolean,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { ok: isFound, detail } = await runProbeWithTimeout(
    TIMEOUT_MS,
    signal,
    ({ settle, fail }) => {
      const socket = connect(dialOptions({ kind: "hostname", value: host }, port));
      const closed = (): void => settle(maySend, "closes without a response");
      socket.on("error", (error) =>
        errorCodeAndMessage(error).code === "ECONNRESET" ? closed() : fail(error),
      );
      socket.on("end", closed);
      socket.on("data", (bytes: Buffer) => {
        const start = bytes.toString("hex", 0, 9);
        if (start.startsWith(TLS_ALERT) || TLS_COMPLAINT.test(bytes.toString("latin1")))
          settle(true, "expects TLS");
        else settle(!HTTP_START.test(start), "answers in another protocol");
      });
      if (maySend) socket.write(REQUEST);
      else socket.end();
      return () => socket.destroy();
    },
  );
  return isFound ? detail : undefined;
}
