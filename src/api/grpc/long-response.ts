import { setImmediate } from "node:timers/promises";
import { BinaryWriter } from "@bufbuild/protobuf/wire";
import { asBuffer } from "../../discovery/wire/update.ts";

/** The number of items encoded per event loop turn: about 10 ms of work. */
const ITEMS_A_TURN = 1_000;

/**
 * Encodes a response with a long repeated field over several turns of the event loop.
 * @param head the encoded response without the repeated field
 * @param field the repeated field's number
 */
export async function encodeLongResponse<Item>(
  head: Uint8Array,
  field: number,
  items: readonly Item[],
  encode: (item: Item) => Uint8Array,
): Promise<Buffer> {
  const writer = new BinaryWriter().raw(head);
  for (const [i, item] of items.entries()) {
    // Also yield before the first item, because building the list has already taken time.
    if (items.length > ITEMS_A_TURN && i % ITEMS_A_TURN === 0) await setImmediate();
    writer.tag(field, 2).bytes(encode(item));
  }
  return asBuffer(writer.finish());
}
