import type { EndpointLoad } from "../../core/balancing/endpoint-load.ts";
import { fieldOf } from "../../core/routing/request-match.ts";
import { serviceCookie } from "../../core/routing/session-cookie.ts";
import type { Exchange } from "../../ports/exchange.ts";
import type { UpstreamService } from "../upstream/upstream-service.ts";

/** A keyed hash in characters that cookies and headers may hold. The same on every agent with the same key. */
export type Signer = (text: string) => string;

/** What a signer makes. Nothing else of a request is copied into a response. */
const TOKEN = /^[\w-]{16}$/;

/** The cookie that keeps such a token when the shared cookie is overwritten. */
const displaced = (name: string): string => `${name}.previous`;

/** The tokens of a service's endpoints, both ways. */
interface Tokens {
  readonly byId: Map<string, string>;
  readonly ids: Map<string, string>;
  /** The service's candidates when all tokens were known: a new array after each change. */
  knownAsOf: readonly EndpointLoad[] | undefined;
}

/**
 * Keeps clients at the endpoint that answered them first. The client brings a token back that only agents can make, and that
 * says nothing about the endpoint. It names the instance, not the process, so that a restart does not move its clients.
 *
 * With `cookie:home` the token is in two cookies: `home`, the only one that older agents read and write, and one with the
 * service's name, which other services behind the same host do not overwrite.
 */
export class Sessions {
  readonly #sign: Signer;
  readonly #services = new WeakMap<UpstreamService, Tokens>();

  constructor(sign: Signer) {
    this.#sign = sign;
  }

  /** @returns the endpoint of the client's session; `undefined` for a new client, a false token, and when the endpoint is gone. */
  endpointOf(
    exchange: Exchange,
    service: UpstreamService,
    field: string,
  ): EndpointLoad | undefined {
    const shared = fieldOf(exchange, field);
    // First, because an older agent that moves a session updates only this one.
    const load = this.#homeOf(service, shared);
    if (!field.startsWith("cookie:")) return load;
    const own = fieldOf(exchange, serviceCookie(field, service.key));
    const home =
      load ??
      this.#homeOf(service, own) ??
      this.#homeOf(service, fieldOf(exchange, displaced(field)));
    if (home !== undefined && this.#tokenOf(service, home.endpoint.id) !== own) {
      this.begin(exchange, service, field, home);
    }
    return home;
  }

  /** Gives the client the token of the endpoint that answers it. */
  begin(exchange: Exchange, service: UpstreamService, field: string, load: EndpointLoad): void {
    const token = this.#tokenOf(service, load.endpoint.id);
    const [kind, name = ""] = field.split(":", 2);
    if (kind === "header") {
      exchange.addHeader(name.toLowerCase(), [token]);
      return;
    }
    const cookies = [`${name}=${token}`, `${serviceCookie(name, service.key)}=${token}`];
    const former = fieldOf(exchange, field);
    if (this.#mayBeOnlyCopy(exchange, service, former))
      cookies.push(`${displaced(name)}=${former}`);
    exchange.addHeader(
      "set-cookie",
      cookies.map((cookie) => `${cookie}; Path=/; HttpOnly`),
    );
  }

  /** Whether the shared cookie may hold another service's token from an older agent, which no other cookie has. */
  #mayBeOnlyCopy(exchange: Exchange, service: UpstreamService, token: string): boolean {
    if (!TOKEN.test(token) || this.#tokensOf(service).ids.has(token)) return false;
    const cookies = exchange.header("cookie");
    return cookies.indexOf(token) === cookies.lastIndexOf(token);
  }

  #homeOf(service: UpstreamService, token: string): EndpointLoad | undefined {
    if (token === "") return undefined;
    const id = this.#tokensOf(service).ids.get(token) ?? this.#search(service, token);
    const load = id === undefined ? undefined : service.loadOf(id);
    return load !== undefined && service.takesSessions(load) ? load : undefined;
  }

  /** A token that no client got from this agent: another agent made it, or none did. */
  #search(service: UpstreamService, token: string): string | undefined {
    const tokens = this.#tokensOf(service);
    if (tokens.knownAsOf === service.candidates) return undefined;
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
