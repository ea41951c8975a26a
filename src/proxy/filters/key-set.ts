import { meshServiceOf } from "../../routing/core/match.ts";
import { errorMessage } from "../../shared/core/mesh-error.ts";
import { TokenBucket } from "../../shared/core/token-bucket.ts";
import type { JwtClaims } from "../core/token-claims.ts";
import type { FilterRuntime } from "./filter.ts";
import type {
  FilterCallResponse,
  FilterCallResult,
  JwtKeyProvider,
  SignatureFault,
  VerifyingKeys,
} from "./filter-dependencies.ts";

/** How long cached keys stay valid while the key server is down. Endpoints saved on disk have the same limit. */
export const MAX_KEY_AGE_MS = 24 * 3_600_000;

/** Limits the download rate, because clients control key ids and each unknown id triggers a download. */
const DOWNLOADS_PER_SECOND = 0.2;
const DOWNLOAD_BURST = 3;

const LIMITS = { timeoutMs: 3_000, maxBodyBytes: 1_024 * 1_024 };

/**
 * The maximum number of requests that may wait for a key download. Further requests use the cached keys. The value is
 * half of the process's in-flight limit, as is the request limit per service.
 */
const MAX_WAITING = 5_000;

/** The capacity of each of the token cache's two generations: about 5,000 typical tokens. */
const MAX_CACHED_CHARACTERS = 4 * 1_024 * 1_024;

/** The tolerated clock offset. The Date header has one-second resolution, and a response may take seconds to arrive. */
const MAX_CLOCK_OFFSET_MS = 30_000;

/** The cache key is a token's suffix of this length, because hashing a whole token is slow. Hits are compared in full. */
const INDEXED_CHARACTERS = 32;

interface VerifiedToken {
  readonly token: string;
  readonly claims: JwtClaims;
}

/** One version of a key set, with a cache of the tokens that it has verified. Both are discarded together. */
class Keys {
  readonly text: string;
  readonly #keys: VerifyingKeys;
  #recent = new Map<string, VerifiedToken>();
  #older = new Map<string, VerifiedToken>();
  #characters = 0;

  constructor(text: string, keys: VerifyingKeys) {
    this.text = text;
    this.#keys = keys;
  }

  known(token: string): JwtClaims | undefined {
    const end = token.slice(-INDEXED_CHARACTERS);
    const recent = this.#recent.get(end);
    if (recent?.token === token) return recent.claims;
    const older = this.#older.get(end);
    if (older?.token !== token) return undefined;
    this.#keep(token, older.claims);
    return older.claims;
  }

  async verify(token: string): Promise<JwtClaims | SignatureFault> {
    const result = await this.#keys.verify(token);
    if (typeof result !== "string" && this.known(token) === undefined) this.#keep(token, result);
    return result;
  }

  #keep(token: string, claims: JwtClaims): void {
    this.#characters += token.length;
    if (this.#characters > MAX_CACHED_CHARACTERS)
      [this.#older, this.#recent, this.#characters] = [this.#recent, new Map(), token.length];
    // Copy the token, because a string slice would retain the whole request head.
    const copy = token.split(".").join(".");
    this.#recent.set(copy.slice(-INDEXED_CHARACTERS), { token: copy, claims });
  }
}

/** Downloads and caches the signing keys at one URL. Requests trigger the downloads, so no timer needs to be stopped. */
export class SigningKeyCache {
  readonly #url: URL;
  readonly #context: FilterRuntime;
  readonly #downloads = new TokenBucket();
  #tools: Promise<JwtKeyProvider> | undefined;
  #keys: Keys | undefined;
  #fetchedAtMs = Number.NEGATIVE_INFINITY;
  #download: Promise<void> | undefined;
  #isFailing = false;
  #waiting = 0;
  /** The key server's wall clock minus the local monotonic clock. */
  #serverOffsetMs = Number.NEGATIVE_INFINITY;
  #isClockWrong = false;

  /** @param url must include the namespace if its host is a mesh service */
  constructor(url: URL, context: FilterRuntime) {
    this.#url = url;
    this.#context = context;
  }

  /** Returns the later of the local and the key server's time, so that a slow clock does not accept expired tokens. */
  wallMs(): number {
    const { clock } = this.#context;
    return Math.max(clock.wallMs(), clock.nowMs() + this.#serverOffsetMs);
  }

  /** Returns the cached claims of a token that the current keys have already verified. */
  known(token: string, refreshMs: number): JwtClaims | undefined {
    const ageMs = this.#ageMs;
    if (ageMs >= refreshMs && this.#keys !== undefined) this.#startDownload();
    return this.#isUsable(ageMs, refreshMs) ? this.#keys?.known(token) : undefined;
  }

  /** @returns `undefined` if the result depends on keys that the key server has not delivered */
  async verify(token: string, refreshMs: number): Promise<JwtClaims | SignatureFault | undefined> {
    await this.#opened();
    const hasWaited = !this.#isUsable(this.#ageMs, refreshMs) && (await this.#renewed());
    const keys = this.#keys;
    if (keys === undefined || !this.#isUsable(this.#ageMs, refreshMs)) return undefined;
    let result = await keys.verify(token);
    // A bad signature also triggers a download, because an issuer may replace a key and keep its id.
    if (result !== "unknown-key" && result !== "bad-signature") return result;
    if (!hasWaited) await this.#renewed();
    if (this.#keys !== keys) result = (await this.#keys?.verify(token)) ?? result;
    const isOpen = this.#isFailing || this.#download !== undefined;
    return result === "unknown-key" && isOpen ? undefined : result;
  }

  get #ageMs(): number {
    return this.#context.clock.nowMs() - this.#fetchedAtMs;
  }

  /** Whether keys of this age may still be used. After an idle period, requests must wait for fresh keys. */
  #isUsable(ageMs: number, refreshMs: number): boolean {
    return ageMs < (this.#isFailing ? MAX_KEY_AGE_MS : 2 * refreshMs);
  }

  #opened(): Promise<JwtKeyProvider> {
    this.#tools ??= this.#context.deps.tokenTools().then((tools) => {
      const { text = "", fetchedAtWallMs = 0 } = tools.load(this.#url.href) ?? {};
      const { clock } = this.#context;
      const ageMs = clock.wallMs() - fetchedAtWallMs;
      // Ignore saved keys with a future timestamp, because their age is unknown.
      if (ageMs >= 0 && this.#take(tools, text)) this.#fetchedAtMs = clock.nowMs() - ageMs;
      return tools;
    });
    return this.#tools;
  }

  /** Starts a download if the rate limit allows it, and waits for it. @returns whether this call waited */
  async #renewed(): Promise<boolean> {
    this.#startDownload();
    if (this.#download === undefined || this.#waiting >= MAX_WAITING) return false;
    this.#waiting += 1;
    await this.#download;
    this.#waiting -= 1;
    return true;
  }

  #startDownload(): void {
    const { clock, log } = this.#context;
    if (this.#download !== undefined) return;
    if (this.#downloads.take(DOWNLOADS_PER_SECOND, DOWNLOAD_BURST, clock.nowMs()) > 0) return;
    const uri = this.#url.href;
    this.#download = this.#fetch()
      .catch(errorMessage)
      .then((problem) => {
        const effect =
          this.#ageMs < MAX_KEY_AGE_MS ? "the last ones stay in use" : "requests are refused";
        if (problem !== "")
          log.warn({ uri, problem }, `the signing keys cannot be downloaded; ${effect}`);
        else if (this.#isFailing) log.info({ uri }, "the signing keys can be downloaded again");
        this.#isFailing = problem !== "";
        this.#download = undefined;
      });
  }

  /** Downloads the keys. @returns an error message, or `""` on success */
  async #fetch(): Promise<string> {
    const { clock, log } = this.#context;
    const tools = await this.#opened();
    const result = await this.#get(tools);
    if (typeof result === "string") return result;
    if (result.status !== 200) return `status ${result.status}`;
    const text = new TextDecoder().decode(result.body);
    if (!this.#take(tools, text)) return "the response is no JSON Web Key Set";
    this.#fetchedAtMs = clock.nowMs();
    this.#compareClocks(result);
    tools
      .save(this.#url.href, { text, fetchedAtWallMs: clock.wallMs() })
      .catch((error: unknown) =>
        log.warn(
          { problem: errorMessage(error) },
          "the signing keys cannot be saved for a restart",
        ),
      );
    return "";
  }

  #get(tools: JwtKeyProvider): Promise<FilterCallResult> {
    const { href, hostname: host, pathname, search } = this.#url;
    const service = meshServiceOf(host, "");
    if (service === undefined) return tools.download(href, LIMITS);
    return this.#context.call(service, { host, path: pathname + search, headers: [], ...LIMITS });
  }

  #take(tools: JwtKeyProvider, text: string): boolean {
    if (text === this.#keys?.text) return true;
    const keys = tools.keysOf(text);
    if (keys !== undefined) this.#keys = new Keys(text, keys);
    return keys !== undefined;
  }

  #compareClocks({ headers }: FilterCallResponse): void {
    const { clock, log } = this.#context;
    const header = (wanted: string) => headers.find(([name]) => name === wanted)?.[1] ?? "";
    const serverMs = Date.parse(header("date"));
    if (Number.isNaN(serverMs)) return;
    this.#serverOffsetMs = serverMs - clock.nowMs();
    const aheadMs = clock.wallMs() - serverMs;
    // A cached response (with Age) has an old Date, which can prove only that the local clock is behind.
    const isWrong = (header("age") === "" ? Math.abs(aheadMs) : -aheadMs) > MAX_CLOCK_OFFSET_MS;
    if (isWrong && !this.#isClockWrong)
      log.warn(
        { uri: this.#url.href, aheadSeconds: Math.round(aheadMs / 1_000) },
        "this machine's clock differs from the key server's, and tokens expire by the later one",
      );
    this.#isClockWrong = isWrong;
  }
}
