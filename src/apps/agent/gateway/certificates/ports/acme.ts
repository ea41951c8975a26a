import type { FailureKind, Life } from "../core/turns.ts";

/** In PEM. */
export interface Pair {
  readonly cert: string;
  readonly key: string;
}

/** The outcome of a call that failed. */
export interface AuthorityFailure {
  readonly kind: FailureKind;
  readonly problem: string;
  readonly retryAfterMs?: number | undefined;
  /** The request had no effect, probably because it reached a database replica that lags. It may be repeated soon. */
  readonly isPremature?: boolean | undefined;
}

export type Answer<Value> = Promise<{ readonly value: Value } | AuthorityFailure>;

export interface Challenge {
  readonly token: string;
  /** What a request for the token gets. */
  readonly answer: string;
}

/** Source: RFC 8555, 7.1.6. `retryAfterMs` is the polling interval that the authority asks for. */
export type OrderState = { readonly retryAfterMs?: number | undefined } & (
  | {
      readonly status: "pending";
      readonly challenge: Challenge;
      /** Left out if the authority reports a validation in progress, which Let's Encrypt never does. */
      readonly validate?: () => Answer<unknown>;
    }
  | { readonly status: "ready"; finalize(host: string, key: string): Answer<unknown> }
  | { readonly status: "processing" }
  | { readonly status: "valid"; readonly cert: string }
  | { readonly status: "invalid"; readonly problem: string }
  /** The authority does not show the order to this account. */
  | { readonly status: "unknown"; readonly problem: string }
);

/** An order that the authority has created. */
export interface OpenedOrder {
  readonly url: string;
  /** By the authority's clock, in milliseconds since 1970. */
  readonly expiresAtMs?: number | undefined;
}

/** An order with its progress. Earlier releases saved only `url` and `key`. */
export interface SavedOrder extends OpenedOrder {
  /** The private key of the certificate. */
  readonly key: string;
  /** The gateway serves it until the validation has ended, also after a restart. */
  readonly challenge?: Challenge | undefined;
  /** The last step that may have reached the authority. It is saved before the request is sent. */
  readonly requested?: "validation" | "finalization" | undefined;
  /** The authority rejected a request of the last attempt or never ended the validation, although the order is still open. */
  readonly isRejected?: boolean | undefined;
}

/** A gateway's ACME account. Earlier releases saved only `key`. */
export interface SavedAccount {
  readonly key: string;
  readonly registration?:
    | { readonly directory: string; readonly url: string; readonly email?: string | undefined }
    | undefined;
}

/** Stores the account. Failures are logged, because the gateway can continue from memory. */
export interface AccountStore {
  readAccount(): SavedAccount | undefined;
  writeAccount(account: SavedAccount): Promise<void>;
}

/** An ACME server, with this gateway's account. */
export interface Authority {
  /** Its own time, in milliseconds since 1970; `undefined` if it does not tell. */
  wallMs(): Answer<number | undefined>;
  open(host: string): Answer<OpenedOrder>;
  stateOf(url: string): Answer<OrderState>;
}

/** What is kept of one host. */
export interface SavedHost {
  readonly host: string;
  readonly certificate?: (Pair & { readonly directory: string }) | undefined;
  readonly order?: (SavedOrder & { readonly directory: string }) | undefined;
  readonly failure?:
    | {
        readonly directory: string;
        readonly kind: FailureKind;
        readonly problem: string;
        readonly count: number;
        readonly atWallMs: number;
        readonly waitMs: number;
      }
    | undefined;
}

export interface HostStore {
  hosts(): string[];
  /** `undefined` for a missing file, and for an unusable one, which is logged. */
  read(host: string): SavedHost | undefined;
  /** @throws MeshError */
  write(saved: SavedHost): Promise<void>;
  remove(host: string): Promise<void>;
}

export interface Keys {
  /** Of this run; others seal for it. */
  readonly publicKey: string;
  newKey(): string;
  /** Puts the chain into the order that TLS needs. An unusable pair is returned unchanged. */
  normalized(pair: Pair): Pair;
  /** @returns a sentence if they do not belong together, or are not for that host */
  lifeOf(pair: Pair, host: string): Life | string;
  /** @returns `undefined` for a key that is none */
  seal(pair: Pair, publicKey: string): string | undefined;
  /** @returns `undefined` for what was not sealed for this run */
  open(sealed: string): Pair | undefined;
}
