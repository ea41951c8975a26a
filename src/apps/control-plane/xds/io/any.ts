import type { BinaryWriter } from "@bufbuild/protobuf/wire";
import { asBuffer } from "../../../../discovery/wire/update.ts";
import type { Any } from "../../../../gen/google/protobuf/any.ts";

const EMPTY = Buffer.alloc(0);

/** @param typeName the full type name without the `envoy.` prefix */
export function packEnvoyAny(typeName: string, message?: BinaryWriter): Any {
  const value = message === undefined ? EMPTY : asBuffer(message.finish());
  return { typeUrl: `type.googleapis.com/envoy.${typeName}`, value };
}
