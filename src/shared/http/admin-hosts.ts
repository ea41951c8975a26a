import type { IncomingHttpHeaders } from "node:http";
import { hostOf } from "../core/host-port.ts";
import { isOwnHost } from "../listener/own-host.ts";
import { readMachineNames } from "../network/machine-names.ts";
import type { HttpAnswer } from "./http-answer.ts";

const SETTING = "--admin-hosts (adminHosts in a settings file)";

/** Decides under which host names an admin port is served, and which web pages may send it changes. */
export class AdminHosts {
  readonly #listen: string;
  readonly #own: readonly string[];
  readonly #listed: readonly string[];

  /** @param listed the `adminHosts` setting */
  constructor(listen: string, listed: readonly string[] = [], advertise: string = listen) {
    this.#listen = listen;
    this.#own = [...readMachineNames(), nameOf(advertise)];
    this.#listed = listed.map(nameOf);
  }

  /** Prevents DNS rebinding, in which a web page points its own name at this machine. */
  refusalOfHost({ host }: IncomingHttpHeaders): HttpAnswer | undefined {
    // Browsers always send a Host header. The HTTP/1.0 health checks of load balancers may omit it.
    if (host === undefined || this.#accepts(host)) return undefined;
    const body = `this port does not accept the host name ${nameOf(host)}: add the name to ${SETTING}, or use an IP address\n`;
    return { status: 403, body };
  }

  /** Rejects a change that another web page asked for. Clients other than browsers send no Origin header. */
  refusalOfOrigin({
    origin,
    host,
    "sec-fetch-site": site,
  }: IncomingHttpHeaders): HttpAnswer | undefined {
    if (origin === undefined) return undefined;
    const page = URL.parse(origin)?.host;
    if (page && (page === host || this.#isProxiedPage(page, site))) return undefined;
    const body = `another web page (${origin}) asked for this change: use this port's own page. If that page is the dashboard behind a reverse proxy, add its exact host name to ${SETTING}\n`;
    return { status: 403, body };
  }

  /**
   * Whether a page is this port's own although a reverse proxy changed the Host header. Browsers confirm that in
   * `Sec-Fetch-Site`, but only over HTTPS and on localhost. Elsewhere, the operator must have listed the exact name.
   */
  #isProxiedPage(page: string, site: unknown): boolean {
    if (site === undefined) return this.#listed.includes(nameOf(page));
    return site === "same-origin" && this.#accepts(page);
  }

  #accepts(host: string): boolean {
    const name = nameOf(host);
    const matches = (pattern: string): boolean =>
      pattern.startsWith("*.") ? name.endsWith(pattern.slice(1)) : name === pattern;
    return isOwnHost(host, this.#listen) || this.#own.includes(name) || this.#listed.some(matches);
  }
}

/** Removes the port, and the final dot that names from DNS service discovery have. */
function nameOf(host: string): string {
  return hostOf(host).toLowerCase().replace(/\.$/, "");
}
