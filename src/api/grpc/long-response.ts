import { BinaryWriter } from "@bufbuild/protobuf/wire";
import { asBuffer } from "../../discovery/wire/update.ts";
import { EventLoopPacer } from "../../shared/timing/in-slices.ts";

/** The `responseSerialize` of a method whose handler encodes its responses itself. */
export const alreadyEncoded = (bytes: unknown): Buffer => bytes as Buffer;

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
  await new EventLoopPacer().each(items, (item) => writer.tag(field, 2).bytes(encode(item)));
  return asBuffer(writer.finish());
}
