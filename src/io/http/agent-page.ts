import type { ClientRequest, IncomingMessage } from "node:http";
import { get as httpsGet } from "node:https";
import { MeshError } from "../../core/model/mesh-error.ts";
import type { ClientCertificate } from "../../ports/certificates.ts";
import { clientContext } from "../listener/tls-options.ts";
import { get as httpGet } from "../node-http.ts";

/** An agent that takes longer is not well. */
const TIMEOUT_MS = 2_000;

export interface AgentPageAccess {
  /** For TLS; `undefined` for plaintext. */
  readonly certificate: ClientCertificate | undefined;
  /** The name in the agent's certificate, where it differs from the address. */
  readonly serverName: string | undefined;
  /** The value of that header; `undefined` for a page that is open to all. */
  readonly authorization: string | undefined;
}

/** Asks an agent's admin port for a page. @throws MeshError UNREACHABLE */
export function agentPage(
  address: string,
  path: string,
  access: AgentPageAccess,
): Promise<{ readonly status: number; readonly body: string }> {
  return new Promise((resolve, reject) => {
    const fail = (error: Error): void => reject(unreachable(address, error, access));
    const onResponse = (response: IncomingMessage): void => {
      let body = "";
      response.setEncoding("utf8");
      response.on("data", (part: string) => {
        body += part;
      });
      response.on("end", () => resolve({ status: response.statusCode ?? 0, body }));
      response.on("error", fail);
    };
    request(`${address}${path}`, access, onResponse).on("error", fail);
  });
}

function request(
  where: string,
  { certificate, serverName, authorization }: AgentPageAccess,
  onResponse: (response: IncomingMessage) => void,
): ClientRequest {
  const options = {
    signal: AbortSignal.timeout(TIMEOUT_MS),
    // A kept connection would keep the process alive after this single request.
    agent: false,
    headers: authorization === undefined ? {} : { authorization },
  };
  if (certificate === undefined) return httpGet(`http://${where}`, options, onResponse);
  const tls = {
    ...clientContext(certificate),
    ...(serverName && { servername: serverName }),
  };
  return httpsGet(`https://${where}`, { ...options, ...tls }, onResponse);
}

function unreachable(address: string, cause: Error, { certificate }: AgentPageAccess): MeshError {
  const how =
    certificate === undefined && /hang up|ECONNRESET|Parse Error/.test(cause.message)
      ? "if its ports use TLS, give --ca FILE"
      : "start one with `weir agent`, or name its admin port with --agent";
  const message = `cannot reach an agent at ${address} (${cause.message}); ${how}`;
  return new MeshError("UNREACHABLE", message, { cause });
}
