import { EventLoopPacer } from "../../../shared/timing/in-slices.ts";

const PIECE_CHARACTERS = 64 * 1_024;

/** A builder for responses of up to 100 MB, which keeps the text in buffers outside the heap. */
export class LargeTextBuilder {
  readonly #pieces: Buffer[] = [];
  #tail = "";

  get isEmpty(): boolean {
    return this.#tail === "" && this.#pieces.length === 0;
  }

  add(text: string): void {
    this.#tail += text;
    if (this.#tail.length >= PIECE_CHARACTERS) this.#flush();
  }

  /** Appends another text, sharing its buffers without copying. */
  append(other: LargeTextBuilder): void {
    this.#flush();
    other.#flush();
    for (const piece of other.#pieces) this.#pieces.push(piece);
  }

  async bytes(pace: EventLoopPacer): Promise<Buffer> {
    this.#flush();
    const all = Buffer.allocUnsafe(this.#pieces.reduce((size, { length }) => size + length, 0));
    let at = 0;
    const copy = (piece: Buffer): void => {
      at += piece.copy(all, at);
    };
    await pace.each(this.#pieces, copy, 4);
    return all;
  }

  #flush(): void {
    if (this.#tail !== "") this.#pieces.push(Buffer.from(this.#tail));
    this.#tail = "";
  }
}

/** Does not block the event loop. @param membersOf returns any number of elements per item */
export function buildJsonArray<Item>(
  items: Iterable<Item>,
  membersOf: (item: Item) => readonly unknown[],
): Promise<Buffer> {
  return joined("[]", items, (item) => membersOf(item).map((member) => JSON.stringify(member)));
}

/** Does not block the event loop. The keys must be unique. */
export function buildJsonObject(
  keys: Iterable<string>,
  valueAt: (key: string) => unknown,
): Promise<Buffer> {
  return joined("{}", keys, (key) => [`${JSON.stringify(key)}:${JSON.stringify(valueAt(key))}`]);
}

async function joined<Item>(
  brackets: string,
  items: Iterable<Item>,
  textsOf: (item: Item) => readonly string[],
): Promise<Buffer> {
  const pace = new EventLoopPacer();
  const text = new LargeTextBuilder();
  await pace.each(items, (item) => {
    for (const one of textsOf(item)) text.add(`${text.isEmpty ? brackets.charAt(0) : ","}${one}`);
  });
  text.add(text.isEmpty ? brackets : brackets.charAt(1));
  return text.bytes(pace);
}
