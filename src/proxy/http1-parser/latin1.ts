/**
 * The methods behind `toString("latin1")` and `write(text, "latin1")`, which Node's types omit. Calling them directly skips the
 * lookup of the encoding, which costs more than copying a typical head.
 */
interface Latin1Buffer extends Buffer {
  latin1Slice(start: number, end: number): string;
  latin1Write(text: string, offset: number, length: number): number;
}

/** Returns one character per byte. The range must be within the buffer. */
export function readLatin1(bytes: Buffer, start: number, end: number): string {
  return (bytes as Latin1Buffer).latin1Slice(start, end);
}

/** Writes one byte per character. The text must fit. */
export function writeLatin1(bytes: Buffer, text: string, offset: number): void {
  (bytes as Latin1Buffer).latin1Write(text, offset, text.length);
}
