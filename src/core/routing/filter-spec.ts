/** The fields of a rule that agents and gateways apply before they send a request. docs/tasks/gateway-rules.md describes them. */

/** As the Gateway API's CORS filter. */
export interface CorsSpec {
  readonly allowOrigins: readonly string[];
  readonly allowMethods?: readonly string[] | undefined;
  readonly allowHeaders?: readonly string[] | undefined;
  readonly exposeHeaders?: readonly string[] | undefined;
  readonly allowCredentials?: boolean | undefined;
  /** In seconds. */
  readonly maxAge?: number | undefined;
}

export interface NetworksSpec {
  /** Default: all. */
  readonly allow?: readonly string[] | undefined;
  /** Counts before `allow`. */
  readonly deny?: readonly string[] | undefined;
}

export interface JwtSpec {
  readonly issuer: string;
  /** The token must name one of them. */
  readonly audiences: readonly string[];
  readonly jwksUri: string;
  /** `header:NAME` or `cookie:NAME`. Default: the bearer token of Authorization. */
  readonly from?: string | undefined;
  /** The claim for each header of the request. */
  readonly claimHeaders?: Readonly<Record<string, string>> | undefined;
  readonly refresh?: string | undefined;
  readonly clockSkew?: string | undefined;
}

export interface ExternalAuthSpec {
  readonly service: string;
  readonly port?: string | undefined;
  /** With its query. */
  readonly path?: string | undefined;
  /** Further headers of the client that the service gets. */
  readonly allowedHeaders?: readonly string[] | undefined;
  /** Headers of its response that the backend gets. */
  readonly allowedResponseHeaders?: readonly string[] | undefined;
  readonly timeout?: string | undefined;
}

export interface ResponseSpec {
  readonly status?: number | undefined;
  readonly body?: string | undefined;
  readonly contentType?: string | undefined;
}

/** Rules inherit these from their document. */
export interface CommonFilters {
  readonly requestId?: boolean | undefined;
  readonly cors?: CorsSpec | undefined;
  /** In bytes. */
  readonly maxBody?: number | undefined;
}

export interface FilterSpecs extends CommonFilters {
  readonly networks?: NetworksSpec | undefined;
  readonly jwt?: JwtSpec | undefined;
  readonly externalAuth?: ExternalAuthSpec | undefined;
  readonly response?: ResponseSpec | undefined;
}

export type FilterField = keyof FilterSpecs;
