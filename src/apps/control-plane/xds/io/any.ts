import type { BinaryWriter } from "@bufbuild/protobuf/wire";
import type { Any } from "../../../../gen/google/protobuf/any.ts";
import { asBuffer } from "../../../../io/wire/update.ts";

const EMPTY = Buffer.alloc(0);

/** A message with its type. @param typeName without a package only under `envoy` */
export function any(typeName: string, message?: BinaryWriter): Any {
  const value = message === undefined ? EMPTY : asBuffer(message.finish());
  return { typeUrl: `type.googleapis.com/envoy.${typeName}`, value };
}
