import { fromBinary } from "@bufbuild/protobuf";
import { type FileDescriptorProto, FileDescriptorProtoSchema } from "@bufbuild/protobuf/wkt";
import { type Client, status as Code, credentials, type ServiceError } from "@grpc/grpc-js";
import {
  type ServerReflectionRequest,
  type ServerReflectionResponse,
  ServerReflectionClient as V1,
} from "../../../../gen/grpc/reflection/v1/reflection.ts";
import { ServerReflectionClient as V1Alpha } from "../../../../gen/grpc/reflection/v1alpha/reflection.ts";
import { MeshError } from "../../../../shared/core/mesh-error.ts";
import { fromServiceError } from "../../../../shared/grpc/status.ts";

/** A limit above any real schema, which stops a server that keeps naming new imports. */
const MAX_FILES = 10_000;

/** The reflection timeout. It is generous, because servers answer reflection from memory. */
const TIMEOUT_MS = 10_000;

type Question = NonNullable<ServerReflectionRequest["messageRequest"]>;

/**
 * Reads the descriptors of a server's services and their imports by reflection.
 *
 * @throws MeshError UNIMPLEMENTED when the server has no reflection, else the call's own failure.
 */
export async function fetchDescriptorsByReflection(client: Client): Promise<FileDescriptorProto[]> {
  for (const Reflection of [V1, V1Alpha]) {
    try {
      return await askAll(Reflection, client);
    } catch (error) {
      if ((error as ServiceError).code !== Code.UNIMPLEMENTED) throw fromServiceError(error);
    }
  }
  throw new MeshError(
    "UNIMPLEMENTED",
    "the service has no server reflection: name the .proto files that describe it with --proto",
  );
}

/** Fetches all descriptors over one stream, because different instances may run different versions. */
async function askAll(
  Reflection: typeof V1 | typeof V1Alpha,
  client: Client,
): Promise<FileDescriptorProto[]> {
  const sharing = { channelOverride: client.getChannel() };
  const reflection = new Reflection("", credentials.createInsecure(), sharing);
  const stream = reflection.serverReflectionInfo({ deadline: Date.now() + TIMEOUT_MS });
  const files = new Map<string, FileDescriptorProto>();
  const asked = new Set<string>();
  let openCount = 0;
  const ask = (question: Question): void => {
    if (asked.has(question.value as string) || asked.size >= MAX_FILES) return;
    asked.add(question.value as string);
    openCount += 1;
    stream.write({ host: "", messageRequest: question });
  };
  ask({ $case: "listServices", value: "*" });
  for await (const { messageResponse } of stream as AsyncIterable<ServerReflectionResponse>) {
    openCount -= 1;
    for (const question of nextQuestions(messageResponse, files)) ask(question);
    if (openCount === 0) stream.end();
  }
  return [...files.values()];
}

/** Adds the files of a reflection response to `files`. @returns the follow-up requests */
function nextQuestions(
  answer: ServerReflectionResponse["messageResponse"],
  files: Map<string, FileDescriptorProto>,
): Question[] {
  if (answer?.$case === "listServicesResponse") {
    const { service } = answer.value;
    return service.map(({ name }) => ({ $case: "fileContainingSymbol", value: name }));
  }
  if (answer?.$case !== "fileDescriptorResponse") return [];
  const added = answer.value.fileDescriptorProto.map((bytes) =>
    fromBinary(FileDescriptorProtoSchema, bytes),
  );
  for (const file of added) files.set(file.name, file);
  // Some servers send a file alone, others with all its imports.
  const imported = added.flatMap(({ dependency }) => dependency);
  return imported
    .filter((name) => !files.has(name))
    .map((name) => ({ $case: "fileByFilename", value: name }));
}
