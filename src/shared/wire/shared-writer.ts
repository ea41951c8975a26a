import { BinaryWriter } from "@bufbuild/protobuf/wire";

/** A new writer would reallocate its buffer several times. This one keeps the size of its largest message. */
const writer = new BinaryWriter();

/** Encodes a small message that is sent often. */
export function encodeShared<Message>(
  codec: { encode(message: Message, writer: BinaryWriter): unknown },
  message: Message,
): Uint8Array {
  try {
    codec.encode(message, writer);
  } catch (error) {
    // `finish` resets the writer, so that the next message does not begin with these bytes.
    writer.finish();
    throw error;
  }
  return writer.finish();
}
