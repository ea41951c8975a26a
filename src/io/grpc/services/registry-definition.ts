import { BinaryReader, BinaryWriter } from "@bufbuild/protobuf/wire";
import {
  AttachRequest,
  RegisterBatch,
  RegisterResponse,
  RegistryServiceService,
} from "../../../gen/weir/v1/registry.ts";
import { type RegistrationBatch, splitBatch } from "../../wire/registration.ts";

/** An AttachRequest, with the registrations of a batch still as bytes. */
export interface ReadAttachRequest {
  readonly message:
    | Exclude<AttachRequest["message"], { readonly $case: "register" }>
    | { readonly $case: "register"; readonly value: RegistrationBatch };
}

/** Tag of AttachRequest.register. */
const REGISTER = 0x12;

function readAttachRequest(bytes: Buffer): ReadAttachRequest {
  const reader = new BinaryReader(bytes);
  if (bytes[0] === REGISTER) {
    reader.uint32();
    const batch = reader.bytes();
    if (reader.pos === reader.len)
      return { message: { $case: "register", value: splitBatch(batch) } };
  }
  const { message } = AttachRequest.decode(bytes);
  if (message?.$case !== "register") return { message };
  // A batch beside fields of a newer version.
  const value = splitBatch(RegisterBatch.encode(message.value).finish());
  return { message: { $case: "register", value } };
}

/** A new writer allocates its buffer outside V8's heap, which costs more than encoding the response. */
let spareWriter: BinaryWriter | undefined;

function writeRegisterResponse(response: RegisterResponse): Buffer {
  const writer = spareWriter ?? new BinaryWriter();
  // A writer that throws holds a partial message, and must not be reused.
  spareWriter = undefined;
  const bytes = Buffer.from(RegisterResponse.encode(response, writer).finish());
  spareWriter = writer;
  return bytes;
}

/** The service definition, which leaves the registrations of a batch to its handler. */
export const registryDefinition = {
  ...RegistryServiceService,
  register: { ...RegistryServiceService.register, responseSerialize: writeRegisterResponse },
  attach: { ...RegistryServiceService.attach, requestDeserialize: readAttachRequest },
};
