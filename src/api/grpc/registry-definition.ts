import { BinaryReader } from "@bufbuild/protobuf/wire";
import {
  AttachRequest,
  RegisterBatch,
  RegistryServiceService,
} from "../../gen/weir/v1/registry.ts";
import { type RegistrationBatch, splitBatch } from "../../registry/wire/registration.ts";

/** An AttachRequest whose batch of registrations is not decoded yet. */
export interface LazyAttachRequest {
  readonly message:
    | Exclude<AttachRequest["message"], { readonly $case: "register" }>
    | { readonly $case: "register"; readonly value: RegistrationBatch };
}

/** The protobuf tag of the field `AttachRequest.register`. */
const REGISTER = 0x12;

function readAttachRequest(bytes: Buffer): LazyAttachRequest {
  const reader = new BinaryReader(bytes);
  if (bytes[0] === REGISTER) {
    reader.uint32();
    const batch = reader.bytes();
    if (reader.pos === reader.len)
      return { message: { $case: "register", value: splitBatch(batch) } };
  }
  const { message } = AttachRequest.decode(bytes);
  if (message?.$case !== "register") return { message };
  // Slow path for a registration batch that arrives together with unknown fields from a newer client.
  const value = splitBatch(RegisterBatch.encode(message.value).finish());
  return { message: { $case: "register", value } };
}

/** The RegistryService definition, changed so that the Attach handler decodes a batch's registrations itself. */
export const registryDefinition = {
  ...RegistryServiceService,
  attach: { ...RegistryServiceService.attach, requestDeserialize: readAttachRequest },
};
