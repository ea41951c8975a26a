import type { XdsResource, XdsType } from "./core/resource.ts";
import type { XdsEncoder, XdsVariant } from "./ports/xds-service.ts";
import type { XdsAnswer, XdsForm } from "./topic.ts";

/** What an answer tells. */
export interface XdsList {
  readonly type: XdsType;
  /** What clients asked for. */
  readonly names: readonly string[];
  readonly resources: readonly XdsResource[];
  readonly removed: readonly string[];
}

/** Clients that start together mostly ask for one list or two. A list of all services can have megabytes. */
const MAX_LISTS = 4;

/** Answers about many names. After a restart thousands of proxies get the same one. */
export class SharedLists {
  readonly #encoder: XdsEncoder;
  readonly #nextNonce: () => string;
  readonly #answers = new Map<string, XdsAnswer>();

  constructor(encoder: XdsEncoder, nextNonce: () => string) {
    this.#encoder = encoder;
    this.#nextNonce = nextNonce;
  }

  /** @param lastNonce of the stream's last answer: the next one needs another */
  answer(list: XdsList, { kind, variant }: XdsForm, lastNonce: string): XdsAnswer {
    if (list.removed.length > 0) return this.encode(list, variant);
    let sum = 0n;
    for (const { hash } of list.resources) sum += hash;
    const size = `${list.names.length} ${list.resources.length}`;
    const key = `${list.type} ${kind} ${variant} ${size} ${sum}`;
    const known = this.#answers.get(key);
    if (known !== undefined && known.nonce !== lastNonce) return known;
    const answer = this.encode(list, variant);
    const [oldest] = this.#answers.keys();
    if (this.#answers.size >= MAX_LISTS && oldest !== undefined) this.#answers.delete(oldest);
    this.#answers.set(key, answer);
    return answer;
  }

  encode({ type, names, resources, removed }: XdsList, variant: XdsVariant): XdsAnswer {
    const nonce = this.#nextNonce();
    const frame = this.#encoder.update({ type, nonce, resources, removed }, variant);
    return { nonce, frame, names };
  }

  /** What was listed has changed. */
  clear(): void {
    this.#answers.clear();
  }
}
