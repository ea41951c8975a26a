import {
  type DescMethod,
  fromBinary,
  type Message,
  type Registry,
  toBinary,
  toJson,
} from "@bufbuild/protobuf";
import type { FileDescriptorProto } from "@bufbuild/protobuf/wkt";
import { Client, status as Code, credentials, Metadata, type ServiceError } from "@grpc/grpc-js";
import { errorMessage, MeshError } from "../../../../shared/core/mesh-error.ts";
import type { CallStatus, MethodCall, MethodCaller } from "../method-caller.ts";
import { fetchDescriptorsByReflection } from "./method-reflection.ts";
import { MethodRegistry, methodPath } from "./method-registry.ts";

/** Takes a gRPC target such as `weir:orders`. */
export class GrpcMethodCaller implements MethodCaller {
  readonly #client: Client;

  constructor(target: string) {
    this.#client = new Client(target, credentials.createInsecure(), {
      // The environment's HTTP proxy cannot reach instances in the mesh.
      "grpc.enable_http_proxy": 0,
      // Responses have no size limit, because the user requested them explicitly.
      "grpc.max_receive_message_length": -1,
    });
  }

  async call(call: MethodCall, onAnswer: (message: unknown) => void): Promise<CallStatus> {
    const registry = new MethodRegistry(await this.#files(call));
    const method = registry.method(call.method);
    const request = registry.request(method, call.message);
    return this.#send(method, request, call, (answer) =>
      onAnswer(toJson(method.output, answer, jsonOptions(registry.types))),
    );
  }

  async close(): Promise<void> {
    this.#client.close();
  }

  async #files({ protoFiles }: MethodCall): Promise<FileDescriptorProto[]> {
    if (protoFiles.length === 0) return fetchDescriptorsByReflection(this.#client);
    // Most calls use reflection and never need this parser.
    const { loadProtoDescriptors: writtenFiles } = await import("./method-protos.ts");
    return writtenFiles(protoFiles);
  }

  /** Handles unary and server-streaming methods alike, because a unary response is a one-message stream. */
  #send(
    method: DescMethod,
    request: Message,
    call: MethodCall,
    onAnswer: (answer: Message) => void,
  ): Promise<CallStatus> {
    const { timeoutMs, signal } = call;
    const stream = this.#client.makeServerStreamRequest<Message, Message>(
      `/${methodPath(method)}`,
      (message) => Buffer.from(toBinary(method.input, message)),
      (bytes) => fromBinary(method.output, bytes),
      request,
      metadataOf(call.metadata),
      timeoutMs === undefined ? {} : { deadline: Date.now() + timeoutMs },
    );
    const cancel = (): void => stream.cancel();
    signal.addEventListener("abort", cancel);
    if (signal.aborted) cancel();
    return new Promise((resolve) => {
      const end = ({ code, details }: Pick<ServiceError, "code" | "details">): void => {
        signal.removeEventListener("abort", cancel);
        resolve({ status: Code[code] ?? String(code), message: details });
      };
      stream.on("data", onAnswer);
      stream.on("end", () => end({ code: Code.OK, details: "" }));
      stream.on("error", (error: ServiceError) => end(error));
    });
  }
}

/** Includes unset fields in the output, to help users explore an API. */
function jsonOptions(registry: Registry) {
  return { registry, alwaysEmitImplicit: true };
}

/** @throws MeshError INVALID_ARGUMENT that names the invalid header. */
function metadataOf(pairs: MethodCall["metadata"]): Metadata {
  const metadata = new Metadata();
  for (const [name, value] of pairs) {
    try {
      metadata.add(name, name.endsWith("-bin") ? Buffer.from(value, "base64") : value);
    } catch (error) {
      const why = errorMessage(error);
      throw new MeshError("INVALID_ARGUMENT", `${name} is not valid gRPC metadata: ${why}`);
    }
  }
  return metadata;
}
