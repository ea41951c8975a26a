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
}

export type Answer<Value> = Promise<{ readonly value: Value } | AuthorityFailure>;

export interface Challenge {
  readonly token: string;
  /** What a request for the token gets. */
  readonly answer: string;
}

/** Source: RFC 8555, 7.1.6. */
export type OrderState =
  | {
      readonly status: "pending";
      readonly challenge: Challenge;
      /** Left out once the authority was asked to validate. */
      readonly validate?: () => Answer<unknown>;
    }
  | { readonly status: "ready"; finalize(host: string, key: string): Answer<unknown> }
  | { readonly status: "processing" }
  | { readonly status: "valid"; readonly cert: string }
  | { readonly status: "invalid"; readonly problem: string };

/** An ACME server, with this gateway's account. */
export interface Authority {
  /** Its own time, in milliseconds since 1970; `undefined` if it does not tell. */
  wallMs(): Answer<number | undefined>;
  /** @returns the URL of a new order */
  open(host: string): Answer<string>;
  stateOf(url: string): Answer<OrderState>;
}

/** What is kept of one host. */
export interface SavedHost {
  readonly host: string;
  readonly certificate?: (Pair & { readonly directory: string }) | undefined;
  /** One that was begun, with the key of its certificate. */
  readonly order?:
    | { readonly directory: string; readonly url: string; readonly key: string }
    | undefined;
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
  /** @returns a sentence if they do not belong together, or are not for that host */
  lifeOf(pair: Pair, host: string): Life | string;
  /** @returns `undefined` for a key that is none */
  seal(pair: Pair, publicKey: string): string | undefined;
  /** @returns `undefined` for what was not sealed for this run */
  open(sealed: string): Pair | undefined;
}
