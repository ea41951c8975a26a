import { request as secureRequest } from "node:https";
import { isIP } from "node:net";
import { isHealthyStatus } from "../core/status-ranges.ts";
import { request } from "../http/node-http.ts";
import { lookupHost } from "../network/host-lookup.ts";
import { clientSecureContext } from "../tls/client-context.ts";
import type { HttpProbeTarget, Prober } from "./prober.ts";
import { runProbeWithTimeout } from "./settle-probe.ts";

/** Sends one request on a new connection and reads only the status. */
export const httpProber: Prober<HttpProbeTarget> = {
  probe(target, timeoutMs, signal) {
    return runProbeWithTimeout(timeoutMs, signal, ({ settle, fail }) => {
      const { host, port, path, authority, method = "GET", tls } = target;
      const given = Object.entries(target.headers ?? {}).map(([name, values]) => [
        name,
        [...values],
      ]);
      const headers = {
        "user-agent": "weir-probe",
        ...(authority && { host: authority }),
        ...Object.fromEntries(given),
      };
      // Disable connection reuse (`agent: false`), because a probe must notice when the port is closed.
      const at = { host, port, path, method, headers, agent: false, lookup: lookupHost };
      const probe = tls === undefined ? request(at) : secureRequest({ ...at, ...tlsOptions(tls) });
      probe.on("error", fail);
      probe.on("response", ({ statusCode = 0, headers: { location } }) => {
        const ok = isHealthyStatus(statusCode, target.statuses);
        const asked = ok || authority === undefined ? "" : ` to Host: ${authority}`;
        // The result is logged, and a query may contain a secret.
        const [pathOnly] = path.split("?");
        settle(ok, `${method} ${pathOnly} answered ${statusCode}${asked}`, {
          status: statusCode,
          location,
        });
      });
      probe.end(target.body);
      return () => probe.destroy();
    });
  },
};

function tlsOptions({ serverName, isTrusted }: NonNullable<HttpProbeTarget["tls"]>) {
  // SNI cannot carry an IP address, but Node still checks the address against the certificate.
  const servername = isIP(serverName) === 0 ? serverName : "";
  return {
    servername,
    rejectUnauthorized: !isTrusted,
    ...(!isTrusted && { secureContext: clientSecureContext() }),
  };
}
