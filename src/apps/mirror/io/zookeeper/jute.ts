/** The encoding of ZooKeeper's messages. Source: zookeeper.jute, and Apache ZooKeeper's BinaryOutputArchive. */

export function encodeInt(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32BE(value);
  return bytes;
}

export function encodeString(value: string): Buffer {
  const bytes = Buffer.from(value);
  return Buffer.concat([encodeInt(bytes.length), bytes]);
}

export function encodeBoolean(value: boolean): Buffer {
  return Buffer.of(value ? 1 : 0);
}

/** Reads one message from its start. Each method throws a RangeError where the message is too short. */
export class JuteReader {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  int(): number {
    if (this.#at + 4 > this.#bytes.length)
      throw new RangeError("a message of ZooKeeper ends too early");
    const value = this.#bytes.readInt32BE(this.#at);
    this.#at += 4;
    return value;
  }

  skip(bytes: number): void {
    this.#at += bytes;
  }

  text(): string {
    // A length of -1 encodes a null string.
    const end = Math.max(0, this.int()) + this.#at;
    if (end > this.#bytes.length) throw new RangeError("a text is longer than its message");
    const value = this.#bytes.toString("utf8", this.#at, end);
    this.#at = end;
    return value;
  }

  texts(): string[] {
    const texts: string[] = [];
    for (let left = this.int(); left > 0; left--) texts.push(this.text());
    return texts;
  }
}
