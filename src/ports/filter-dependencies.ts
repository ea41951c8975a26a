import type { HeaderList } from "../core/routing/message-changes.ts";
import type { Exchange } from "./exchange.ts";

/** A GET that a filter sends. */
export interface OwnCall {
  readonly host: string;
  /** With its query. */
  readonly path: string;
  readonly headers: HeaderList;
  /** For all of it, including the response's body. */
  readonly timeoutMs: number;
  readonly maxBodyBytes: number;
}

export interface CallResponse {
  readonly status: number;
  /** Without those that frame the message. */
  readonly headers: HeaderList;
  readonly body: Uint8Array;
}

/** The response, or why there is none. */
export type CallResult = CallResponse | string;

/** Why a token's signature is not good. */
export type SignatureFault = "malformed" | "unknown-key" | "bad-signature";

/** The keys of a JSON Web Key Set. */
export interface VerifyingKeys {
  /** Checks the signature only. @returns the payload */
  verify(token: string): Promise<Readonly<Record<string, unknown>> | SignatureFault>;
}

export interface SavedKeySet {
  /** As the key server sent it. */
  readonly text: string;
  readonly fetchedAtWallMs: number;
}

/** What checks tokens. Only `save` rejects. */
export interface TokenTools {
  /** @returns `undefined` for a text that is no key set */
  keysOf(text: string): VerifyingKeys | undefined;
  /** From a server outside the mesh; follows no redirect. */
  download(uri: string, limits: Pick<OwnCall, "timeoutMs" | "maxBodyBytes">): Promise<CallResult>;
  load(uri: string): SavedKeySet | undefined;
  save(uri: string, keySet: SavedKeySet): Promise<void>;
}

/** What the filters of rules need from outside. */
export interface FilterDependencies {
  /** @param done called once. @returns `undefined` for a request that is not valid, after `done` */
  exchangeFor(call: OwnCall, done: (result: CallResult) => void): Exchange | undefined;
  /** Loads them. */
  tokenTools(): Promise<TokenTools>;
}
