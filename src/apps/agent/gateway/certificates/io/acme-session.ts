import { createPrivateKey, createPublicKey } from "node:crypto";
import { calculateJwkThumbprint, exportJWK, FlattenedSign } from "jose";
import { z } from "zod";
import { generatePrivateKey } from "../../../../../identity/tls/keys.ts";
import { errorMessage } from "../../../../../shared/core/mesh-error.ts";
import type { Log } from "../../../../../shared/log/log.ts";
import type { AccountStore, SavedAccount } from "../acme.ts";
import { AcmeError, type AcmeHttp, type AcmeResponse, createAcmeHttp } from "./acme-http.ts";

/** A CA may reject any nonce, for example after one of its servers has restarted. */
const MAX_NONCE_ATTEMPTS = 10;

const directorySchema = z.object({
  newNonce: z.string(),
  newAccount: z.string(),
  newOrder: z.string(),
});

type Directory = z.infer<typeof directorySchema>;

export interface AcmeSessionOptions {
  readonly directory: string;
  readonly email: string | undefined;
  /** The trusted CAs in PEM. Default: those of Node and of the operating system. */
  readonly ca: string | undefined;
  readonly softwareVersion: string;
  readonly store: AccountStore;
  readonly log: Log;
}

/** Sends the signed requests of one account. Methods throw `AcmeError` for error responses. Source: RFC 8555, 6 and 7.1 to 7.3. */
export class AcmeSession {
  readonly #options: AcmeSessionOptions;
  readonly #http: AcmeHttp;
  /** Unused nonces. Each request consumes one and yields at most one, so concurrency bounds the list's length. */
  readonly #nonces: string[] = [];
  #directory: Directory | undefined;
  #account: SavedAccount | undefined;
  #accountUrl: Promise<string> | undefined;
  #trustsSavedUrl = true;

  constructor(options: AcmeSessionOptions) {
    this.#options = options;
    this.#http = createAcmeHttp(options.directory, options.ca, options.softwareVersion);
  }

  /** Downloads the ACME directory again. `wallMs` is the CA's time, if the response has a Date header. */
  async readDirectory(): Promise<Directory & { readonly wallMs: number | undefined }> {
    const { directory } = this.#options;
    const { json, headers } = successful(await this.#http("GET", directory));
    const { data } = directorySchema.safeParse(json);
    if (data === undefined) throw new Error(`${directory} is no ACME directory; check --acme`);
    this.#directory = data;
    return { ...data, wallMs: Date.parse(headers.date ?? "") || undefined };
  }

  async urlOf(resource: keyof Directory): Promise<string> {
    return (this.#directory ?? (await this.readDirectory()))[resource];
  }

  /** The response to a challenge. Source: RFC 8555, 8.1. */
  async keyAuthorization(token: string): Promise<string> {
    return `${token}.${await calculateJwkThumbprint(createPublicKey(this.#saved.key))}`;
  }

  /** Sends a request as the account, which is registered first if necessary. Without a payload, the request reads the resource. */
  async post(url: string, payload?: object): Promise<AcmeResponse> {
    this.#accountUrl ??= this.#openAccount().catch((error: unknown) => {
      this.#accountUrl = undefined;
      // Wraps the error, so that an account failure is not mistaken for a failure of the resource at `url`.
      throw new Error("the account cannot be registered", { cause: error });
    });
    const accountUrl = await this.#accountUrl;
    try {
      return await this.#signed(url, payload, accountUrl);
    } catch (error) {
      // CAs report an unknown account with various statuses. After any of them, the next request looks the account up
      // by its key, which is harmless.
      if (error instanceof AcmeError && [400, 401, 403].includes(error.status))
        [this.#accountUrl, this.#trustsSavedUrl] = [undefined, false];
      throw error;
    }
  }

  /** Loaded lazily, because the previous gateway process may have created the account after this process started. */
  get #saved(): SavedAccount {
    this.#account ??= this.#options.store.readAccount() ?? { key: generatePrivateKey() };
    return this.#account;
  }

  async #openAccount(): Promise<string> {
    const { directory, email, store } = this.#options;
    const { key, registration } = this.#saved;
    const known = registration?.directory === directory ? registration : undefined;
    if (known !== undefined && known.email === email && this.#trustsSavedUrl) return known.url;
    if (registration === undefined) await store.writeAccount({ key });
    const contact = email === undefined ? [] : [`mailto:${email}`];
    const payload = { termsOfServiceAgreed: true, ...(email !== undefined && { contact }) };
    const response = await this.#signed(await this.urlOf("newAccount"), payload, undefined);
    const url = createdResourceUrl(response, directory);
    // The CA ignores this request's contact if the account already exists, so a second request sets the contact.
    const hasContact =
      response.status === 201 || known?.email === email || (await this.#setContact(url, contact));
    this.#account = {
      key,
      registration: { directory, url, email: hasContact ? email : known?.email },
    };
    await store.writeAccount(this.#account);
    return url;
  }

  /** @returns whether the CA accepted the new contact. A failure does not affect orders. */
  async #setContact(accountUrl: string, contact: readonly string[]): Promise<boolean> {
    try {
      await this.#signed(accountUrl, { contact }, accountUrl);
      return true;
    } catch (error) {
      this.#options.log.warn(
        { problem: errorMessage(error) },
        "the contact address of the ACME account cannot be changed",
      );
      return false;
    }
  }

  async #signed(
    url: string,
    payload: object | undefined,
    accountUrl: string | undefined,
  ): Promise<AcmeResponse> {
    const key = createPrivateKey(this.#saved.key);
    const signer =
      accountUrl === undefined
        ? { jwk: await exportJWK(createPublicKey(key)) }
        : { kid: accountUrl };
    const content = Buffer.from(payload === undefined ? "" : JSON.stringify(payload));
    for (let attempt = 1; ; attempt++) {
      // Takes the newest nonce, because a retry must use the nonce from the error response.
      const nonce = this.#nonces.pop() ?? (await this.#newNonce());
      const signed = await new FlattenedSign(content)
        .setProtectedHeader({ alg: "ES256", nonce, url, ...signer })
        .sign(key);
      const response = await this.#http("POST", url, JSON.stringify(signed));
      const next = nonceOf(response);
      if (next !== undefined) this.#nonces.push(next);
      if (response.status < 300) return response;
      const error = new AcmeError(response);
      if (error.type !== "badNonce" || attempt === MAX_NONCE_ATTEMPTS) throw error;
    }
  }

  async #newNonce(): Promise<string> {
    const response = await this.#http("HEAD", await this.urlOf("newNonce"));
    const nonce = nonceOf(response);
    if (nonce !== undefined) return nonce;
    throw new Error("it sent no nonce", {
      cause: response.status < 300 ? undefined : new AcmeError(response),
    });
  }
}

/** Returns the URL of a newly created resource. An absolute URL is not normalized, because signatures cover its text. */
export function createdResourceUrl({ headers: { location } }: AcmeResponse, base: string): string {
  if (!location) throw new Error("its response has no Location header");
  return URL.canParse(location) ? location : new URL(location, base).href;
}

function nonceOf({ headers }: AcmeResponse): string | undefined {
  return /^[\w-]+$/.exec(String(headers["replay-nonce"] ?? ""))?.[0];
}

function successful(response: AcmeResponse): AcmeResponse {
  if (response.status >= 300) throw new AcmeError(response);
  return response;
}
