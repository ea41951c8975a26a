import type { Claims } from "../../core/identity/token-claims.ts";
import { errorMessage } from "../../core/model/mesh-error.ts";
import { TokenBucket } from "../../core/model/token-bucket.ts";
import { meshServiceOf } from "../../core/routing/match.ts";
import type {
  CallResponse,
  CallResult,
  SignatureFault,
  TokenTools,
  VerifyingKeys,
} from "../../ports/filter-dependencies.ts";
import type { FilterRuntime } from "./filter.ts";

/** While the key server is down, its last keys count for this long; as long as saved endpoints do. */
export const MAX_KEY_AGE_MS = 24 * 3_600_000;

/** Visitors choose key ids, and each unknown one asks for a download. */
const DOWNLOADS_PER_SECOND = 0.2;
const DOWNLOAD_BURST = 3;

const LIMITS = { timeoutMs: 3_000, maxBodyBytes: 1_024 * 1_024 };

/** Requests that wait for a download may take half of a process's requests in flight, as a service may. More are judged without it. */
const MAX_WAITING = 5_000;

/** The tokens of one of the cache's two generations: about 5,000 of the usual size. */
const MAX_CACHED_CHARACTERS = 4 * 1_024 * 1_024;

/** Date has whole seconds, and a response may have been on its way for some. */
const MAX_CLOCK_OFFSET_MS = 30_000;

/** Hashing a whole token is slow, so the cache finds it by the end of its signature, and then compares all of it. */
const INDEXED_CHARACTERS = 32;

interface VerifiedToken {
  readonly token: string;
  readonly claims: Claims;
}

/** One content of a key set, with the tokens that it has verified. They are forgotten together. */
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

  known(token: string): Claims | undefined {
    const end = token.slice(-INDEXED_CHARACTERS);
    const recent = this.#recent.get(end);
    if (recent?.token === token) return recent.claims;
    const older = this.#older.get(end);
    if (older?.token !== token) return undefined;
    this.#keep(token, older.claims);
    return older.claims;
  }

  async verify(token: string): Promise<Claims | SignatureFault> {
    const result = await this.#keys.verify(token);
    if (typeof result !== "string" && this.known(token) === undefined) this.#keep(token, result);
    return result;
  }

  #keep(token: string, claims: Claims): void {
    this.#characters += token.length;
    if (this.#characters > MAX_CACHED_CHARACTERS)
      [this.#older, this.#recent, this.#characters] = [this.#recent, new Map(), token.length];
    // Copied, because a slice would keep its request's whole head alive.
    const copy = token.split(".").join(".");
    this.#recent.set(copy.slice(-INDEXED_CHARACTERS), { token: copy, claims });
  }
}

/** The signing keys at one URL. Requests drive its downloads, so it has no timer, and ends with the rules that use it. */
export class KeySet {
  readonly #url: URL;
  readonly #context: FilterRuntime;
  readonly #downloads = new TokenBucket();
  #tools: Promise<TokenTools> | undefined;
  #keys: Keys | undefined;
  #fetchedAtMs = Number.NEGATIVE_INFINITY;
  #download: Promise<void> | undefined;
  #isFailing = false;
  #waiting = 0;
  /** The key server's time less the monotonic one. */
  #serverOffsetMs = Number.NEGATIVE_INFINITY;
  #isClockWrong = false;

  /** @param url with the namespace, if it names a service */
  constructor(url: URL, context: FilterRuntime) {
    this.#url = url;
    this.#context = context;
  }

  /** The later of this machine's time and the key server's: a clock that is behind must not revive tokens. */
  wallMs(): number {
    const { clock } = this.#context;
    return Math.max(clock.wallMs(), clock.nowMs() + this.#serverOffsetMs);
  }

  /** The claims of a token that the present keys have verified before. */
  known(token: string, refreshMs: number): Claims | undefined {
    const ageMs = this.#ageMs;
    if (ageMs >= refreshMs && this.#keys !== undefined) this.#startDownload();
    return this.#isUsable(ageMs, refreshMs) ? this.#keys?.known(token) : undefined;
  }

  /** @returns `undefined` when only the key server could tell, and does not */
  async verify(token: string, refreshMs: number): Promise<Claims | SignatureFault | undefined> {
    await this.#opened();
    const hasWaited = !this.#isUsable(this.#ageMs, refreshMs) && (await this.#renewed());
    const keys = this.#keys;
    if (keys === undefined || !this.#isUsable(this.#ageMs, refreshMs)) return undefined;
    let result = await keys.verify(token);
    // An issuer may also replace a key under its former id.
    if (result !== "unknown-key" && result !== "bad-signature") return result;
    if (!hasWaited) await this.#renewed();
    if (this.#keys !== keys) result = (await this.#keys?.verify(token)) ?? result;
    const isOpen = this.#isFailing || this.#download !== undefined;
    return result === "unknown-key" && isOpen ? undefined : result;
  }

  get #ageMs(): number {
    return this.#context.clock.nowMs() - this.#fetchedAtMs;
  }

  /** After a quiet time, the first requests wait for the present keys. */
  #isUsable(ageMs: number, refreshMs: number): boolean {
    return ageMs < (this.#isFailing ? MAX_KEY_AGE_MS : 2 * refreshMs);
  }

  #opened(): Promise<TokenTools> {
    this.#tools ??= this.#context.deps.tokenTools().then((tools) => {
      const { text = "", fetchedAtWallMs = 0 } = tools.load(this.#url.href) ?? {};
      const { clock } = this.#context;
      const ageMs = clock.wallMs() - fetchedAtWallMs;
      // A file from the future is of unknown age.
      if (ageMs >= 0 && this.#take(tools, text)) this.#fetchedAtMs = clock.nowMs() - ageMs;
      return tools;
    });
    return this.#tools;
  }

  /** @returns whether it has waited for a download */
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

  /** @returns the problem; `""` for none */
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

  #get(tools: TokenTools): Promise<CallResult> {
    const { href, hostname: host, pathname, search } = this.#url;
    const service = meshServiceOf(host, "");
    if (service === undefined) return tools.download(href, LIMITS);
    return this.#context.call(service, { host, path: pathname + search, headers: [], ...LIMITS });
  }

  #take(tools: TokenTools, text: string): boolean {
    if (text === this.#keys?.text) return true;
    const keys = tools.keysOf(text);
    if (keys !== undefined) this.#keys = new Keys(text, keys);
    return keys !== undefined;
  }

  #compareClocks({ headers }: CallResponse): void {
    const { clock, log } = this.#context;
    const header = (wanted: string) => headers.find(([name]) => name === wanted)?.[1] ?? "";
    const serverMs = Date.parse(header("date"));
    if (Number.isNaN(serverMs)) return;
    this.#serverOffsetMs = serverMs - clock.nowMs();
    const aheadMs = clock.wallMs() - serverMs;
    // A cache may repeat an old Date.
    const isWrong = (header("age") === "" ? Math.abs(aheadMs) : -aheadMs) > MAX_CLOCK_OFFSET_MS;
    if (isWrong && !this.#isClockWrong)
      log.warn(
        { uri: this.#url.href, aheadSeconds: Math.round(aheadMs / 1_000) },
        "this machine's clock differs from the key server's, and tokens expire by the later one",
      );
    this.#isClockWrong = isWrong;
  }
}
