import type { FieldName } from "./field-names.ts";

/** Initial size of the table. Source: RFC 9113, 6.5.2. */
const DEFAULT_TABLE_BYTES = 4_096;

/** Overhead that counts for each entry. Source: RFC 7541, 4.1. */
const ENTRY_BYTES = 32;

export interface TableEntry {
  readonly name: FieldName;
  readonly value: string;
}

/** The dynamic table of one direction of a connection. Source: RFC 7541, 2.3.2. */
export class HeaderTable {
  #entries: TableEntry[] = [];
  #bytes = 0;
  #maxBytes = DEFAULT_TABLE_BYTES;

  /** Whether the table is enabled: its size limit is above 0. */
  get isKept(): boolean {
    return this.#maxBytes > 0;
  }

  /** @param index starts at 1, the latest entry first. */
  at(index: number): TableEntry | undefined {
    return this.#entries[this.#entries.length - index];
  }

  add(name: FieldName, value: string): void {
    this.#entries.push({ name, value });
    this.#bytes += name.text.length + value.length + ENTRY_BYTES;
    this.#evict();
  }

  /** @returns `false` for an invalid size, or one above the receiver's limit. */
  resize(maxBytes: number): boolean {
    if (maxBytes < 0 || maxBytes > DEFAULT_TABLE_BYTES) return false;
    this.#maxBytes = maxBytes;
    this.#evict();
    return true;
  }

  #evict(): void {
    while (this.#bytes > this.#maxBytes) {
      const oldest = this.#entries.shift();
      if (oldest === undefined) return;
      this.#bytes -= oldest.name.text.length + oldest.value.length + ENTRY_BYTES;
    }
  }
}
