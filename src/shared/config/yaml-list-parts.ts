/** Takes a long top-level list apart while it is parsed, because a syntax tree needs 100 times the memory of its text. */
import { type CST, Parser } from "yaml";

export type OpenList = CST.BlockSequence | CST.FlowCollection;

/** Returns the list that the parser is reading, if that list is a whole document. */
export function topLevelListOf({ stack }: Parser): OpenList | undefined {
  const root = stack[1];
  if (root?.type === "block-seq") return root;
  return root?.type === "flow-collection" && root.start.source === "[" ? root : undefined;
}

/**
 * Removes the finished entries from the parser's list, and returns them as a document with their original positions.
 * A list in brackets gets an extra last entry, so that a stray comma does not pass for a trailing one.
 */
export function takeFinishedEntries(parser: Parser, list: OpenList): CST.Token[] {
  const items = list.items.splice(0, list.items.length - 1);
  const closer = new Parser();
  closer.offset = parser.offset;
  const isFlow = list.type === "flow-collection";
  const part = { ...list, items, ...(isFlow && { end: [] }) } as OpenList;
  closer.stack.push({ ...(parser.stack[0] as CST.Document) }, part);
  const ending = isFlow ? [",", '""', "]"] : [];
  return [...ending.flatMap((lexeme) => [...closer.next(lexeme)]), ...closer.end()];
}

/** Puts an empty entry in the place of those that were taken, so that a mistake directly after them is reported as usual. */
export function markTakenEntries(list: OpenList, endOffset: number): void {
  const at = { offset: endOffset, indent: list.indent, source: "" };
  const start = list.type === "block-seq" ? [{ ...at, type: "seq-item-ind" } as const] : [];
  list.items.unshift({ start, value: { ...at, type: "scalar" } });
}
