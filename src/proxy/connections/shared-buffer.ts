/** Creates a Buffer view without the argument checks and the native getter that `subarray` needs. */
const BufferView: new (memory: ArrayBufferLike, from: number, length: number) => Buffer =
  Reflect.get(Buffer, Symbol.species);

/** Memory that many connections use in turn. Each user must be done with its bytes before the next use. */
export class SharedBuffer {
  readonly whole: Buffer;
  readonly #memory: ArrayBuffer;

  constructor(size: number) {
    this.#memory = new ArrayBuffer(size);
    this.whole = Buffer.from(this.#memory);
  }

  view(from: number, to: number): Buffer {
    return new BufferView(this.#memory, from, to - from);
  }
}
