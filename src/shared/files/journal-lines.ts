import { crc32 } from "node:zlib";

const CHECKSUM_DIGITS = 8;

/**
 * Encodes one entry of a journal. Lines are independent, so an incomplete or damaged one loses no other entry.
 *
 *     <CRC-32 of the JSON, 8 hex digits> <entry as JSON>\n
 */
export function encodeJournalLine(entry: unknown): string {
  const json = JSON.stringify(entry);
  return `${checksum(json)} ${json}\n`;
}

export interface JournalLines {
  /** The intact entries. Their checksums are right, so they are exactly what an earlier process wrote. */
  readonly entries: unknown[];
  readonly damagedCount: number;
  /** Whether the last line is incomplete. It counts neither as an entry nor as damaged. */
  readonly isTorn: boolean;
}

export function decodeJournalLines(text: string): JournalLines {
  const lines = text.split("\n");
  const isTorn = lines.pop() !== "";
  const entries = lines.map(parseLine).filter((entry) => entry !== undefined);
  return { entries, damagedCount: lines.length - entries.length, isTorn };
}

function parseLine(line: string): unknown {
  const json = line.slice(CHECKSUM_DIGITS + 1);
  return line.slice(0, CHECKSUM_DIGITS) === checksum(json) ? JSON.parse(json) : undefined;
}

function checksum(json: string): string {
  return crc32(json).toString(16).padStart(CHECKSUM_DIGITS, "0");
}
