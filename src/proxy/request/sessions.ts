import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import { headerOrCookieValue } from "../../routing/core/request-match.ts";
import { sessionCookieName } from "../../routing/core/session-cookie.ts";
import type { Exchange } from "../exchange.ts";
import type { UpstreamService } from "../upstream/upstream-service.ts";

/** Computes a keyed hash that is safe in cookies and headers. Agents with the same key get the same result. */
export type SessionTokenSigner = (text: string) => string;

interface Tokens {
  readonly byId: Map<string, string>;
  readonly ids: Map<string, string>;
  /** The endpoint list for which the tokens were computed. Every change that is not deferred creates a new list. */
  knownAsOf: readonly EndpointLoad[] | undefined;
}

/**
 * Session affinity: keeps each client on the endpoint that first served the client. The client receives an opaque
 * token, which only agents can create, and sends the token with later requests. The token identifies the service
 * instance and not its process, so a session survives a restart of the instance.
 *
 * With the setting `cookie:home`, the token is stored in two cookies: `home`, and one that is specific to the service,
 * so that other services behind the same host do not overwrite it.
 */
export class SessionAffinity {
  readonly #sign: SessionTokenSigner;
  readonly #services = new WeakMap<UpstreamService, Tokens>();

  constructor(sign: SessionTokenSigner) {
    this.#sign = sign;
  }

  /** @returns the session's endpoint; `undefined` for a new client, an invalid token or an unavailable endpoint. */
  endpointOf(
    exchange: Exchange,
    service: UpstreamService,
    field: string,
  ): EndpointLoad | undefined {
    const shared = headerOrCookieValue(exchange, field);
    const load = this.#homeOf(service, shared);
    if (!field.startsWith("cookie:")) return load;
    const own = headerOrCookieValue(exchange, sessionCookieName(field, service.key));
    const home = load ?? this.#homeOf(service, own);
    if (home !== undefined && this.#tokenOf(service, home.endpoint.id) !== own) {
      this.begin(exchange, service, field, home);
    }
    return home;
  }

  /** Adds the endpoint's session token to the response. */
  begin(exchange: Exchange, service: UpstreamService, field: string, load: EndpointLoad): void {
    const token = this.#tokenOf(service, load.endpoint.id);
    const [kind, name = ""] = field.split(":", 2);
    if (kind === "header") {
      exchange.addHeader(name.toLowerCase(), [token]);
      return;
    }
    const cookies = [`${name}=${token}`, `${sessionCookieName(name, service.key)}=${token}`];
    exchange.addHeader(
      "set-cookie",
      cookies.map((cookie) => `${cookie}; Path=/; HttpOnly`),
    );
  }

  #homeOf(service: UpstreamService, token: string): EndpointLoad | undefined {
    if (token === "") return undefined;
    const id = this.#tokensOf(service).ids.get(token) ?? this.#search(service, token);
    const load = id === undefined ? undefined : service.loadOf(id);
    return load !== undefined && service.takesSessions(load) ? load : undefined;
  }

  /** Finds the endpoint id for a token that is not cached: it was issued by another agent, or is forged. */
  #search(service: UpstreamService, token: string): string | undefined {
    const tokens = this.#tokensOf(service);
    if (tokens.knownAsOf === service.candidates) {
      for (const { endpoint } of service.deferredLoads ?? []) this.#tokenOf(service, endpoint.id);
      return tokens.ids.get(token);
    }
    tokens.byId.clear();
    tokens.ids.clear();
    for (const { endpoint } of service.loads) this.#tokenOf(service, endpoint.id);
    tokens.knownAsOf = service.candidates;
    return tokens.ids.get(token);
  }

  #tokenOf(service: UpstreamService, id: string): string {
    const { byId, ids } = this.#tokensOf(service);
    const known = byId.get(id);
    if (known !== undefined) return known;
    const token = this.#sign(`${service.key}/${id}`);
    byId.set(id, token);
    ids.set(token, id);
    return token;
  }

  #tokensOf(service: UpstreamService): Tokens {
    const known = this.#services.get(service);
    if (known !== undefined) return known;
    const tokens = { byId: new Map(), ids: new Map(), knownAsOf: undefined };
    this.#services.set(service, tokens);
    return tokens;
  }
}
