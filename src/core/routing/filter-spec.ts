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

/** Claims are compared as text. */
export type ClaimValue = string | number | boolean;

/** What a claim must be, or what a list of values in the claim must contain. */
export type ClaimRequirement =
  | ClaimValue
  | {
      readonly anyOf?: readonly ClaimValue[] | undefined;
      readonly allOf?: readonly ClaimValue[] | undefined;
    };

/** An identity provider, and what its tokens must contain. */
export interface IssuerSpec {
  readonly issuer: string;
  /** The token must name one of them. */
  readonly audiences?: readonly string[] | undefined;
  readonly jwksUri: string;
  /** By the name or path of the claim. */
  readonly requiredClaims?: Readonly<Record<string, ClaimRequirement>> | undefined;
  /** The claim for each header of the request. */
  readonly claimHeaders?: Readonly<Record<string, string>> | undefined;
}

export interface JwtSpec extends IssuerSpec {
  readonly audiences: readonly string[];
  /** Each inherits the fields that it does not set. */
  readonly otherIssuers?: readonly IssuerSpec[] | undefined;
  /** `header:NAME` or `cookie:NAME`. Default: the bearer token of Authorization. */
  readonly from?: string | undefined;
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

/** The filters that decide which clients may send a request. */
export interface AccessFilters {
  readonly networks?: NetworksSpec | undefined;
  readonly jwt?: JwtSpec | undefined;
  readonly externalAuth?: ExternalAuthSpec | undefined;
}

export interface FilterSpecs extends CommonFilters, AccessFilters {
  readonly response?: ResponseSpec | undefined;
}

export type FilterField = keyof FilterSpecs;
