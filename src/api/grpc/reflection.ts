import { readFileSync } from "node:fs";
import { status as Code } from "@grpc/grpc-js";
import {
  type ServerReflectionRequest,
  type ServerReflectionResponse,
  ServerReflectionService as V1,
} from "../../gen/grpc/reflection/v1/reflection.ts";
import { ServerReflectionService as V1Alpha } from "../../gen/grpc/reflection/v1alpha/reflection.ts";
import { startPeerTimeout } from "../../shared/core/peer-timeout.ts";
import { quoteUntrusted } from "../../shared/core/text.ts";
import { duplexHandler, type UnexpectedErrorHandler } from "../../shared/grpc/server/handler.ts";
import type { GrpcService } from "../../shared/grpc/server/server.ts";
import {
  requestTooSlowError,
  SMALL_CALL_TIMEOUT_MS,
} from "../../shared/grpc/server/small-calls.ts";
import { systemClock } from "../../shared/timing/system-clock.ts";
import { DescriptorIndex } from "./descriptor-index.ts";

/** This server's descriptors, so that `grpcurl` and `buf curl` work without `.proto` files. */
const DESCRIPTORS = new URL("../../gen/weir.binpb", import.meta.url);

/**
 * Creates the gRPC reflection services: v1, and v1alpha for older clients. Both versions have the same messages.
 * @param served the port's other services. The descriptors also contain services that Weir only calls, which are not
 * listed.
 */
export function reflectionServices(
  served: readonly GrpcService[],
  unexpected?: UnexpectedErrorHandler,
): GrpcService[] {
  const methods = [...served.map(({ definition }) => definition), V1, V1Alpha].flatMap(
    Object.values,
  );
  const names = new Set<string>(methods.map(({ path }) => path.split("/")[1]));
  const index = new DescriptorIndex(readFileSync(DESCRIPTORS), names);
  const serverReflectionInfo = duplexHandler<ServerReflectionRequest, ServerReflectionResponse>(
    (stream) => {
      // Idle streams time out. Clients open a new stream for further requests.
      const awaitMessage = () =>
        startPeerTimeout(systemClock, SMALL_CALL_TIMEOUT_MS, () =>
          stream.fail(requestTooSlowError()),
        );
      let cancelTimeout = awaitMessage();
      return {
        message(request) {
          cancelTimeout();
          cancelTimeout = awaitMessage();
          stream.write(answer(index, request));
        },
        closed: () => cancelTimeout(),
      };
    },
    unexpected,
  );
  const handlers = { serverReflectionInfo };
  return [V1, V1Alpha].map((definition) => ({ definition, handlers }));
}

function answer(
  index: DescriptorIndex,
  request: ServerReflectionRequest,
): ServerReflectionResponse {
  const messageResponse = responseTo(index, request.messageRequest);
  return { validHost: request.host, originalRequest: request, messageResponse };
}

type Response = ServerReflectionResponse["messageResponse"];

function responseTo(
  index: DescriptorIndex,
  request: ServerReflectionRequest["messageRequest"],
): Response {
  switch (request?.$case) {
    case "listServices": {
      const service = index.services.map((name) => ({ name }));
      return { $case: "listServicesResponse", value: { service } };
    }
    case "fileByFilename":
      return filesOr(index.file(request.value), `no file ${quoteUntrusted(request.value)}`);
    case "fileContainingSymbol":
      return filesOr(index.fileOf(request.value), `no symbol ${quoteUntrusted(request.value)}`);
    case "fileContainingExtension":
    case "allExtensionNumbersOfType":
      return refusal(Code.NOT_FOUND, "these protos have no extensions");
    default:
      return refusal(
        Code.INVALID_ARGUMENT,
        "an empty request; ask for services, a file or a symbol",
      );
  }
}

function filesOr(fileDescriptorProto: Buffer[] | undefined, missing: string): Response {
  if (fileDescriptorProto === undefined) return refusal(Code.NOT_FOUND, missing);
  return { $case: "fileDescriptorResponse", value: { fileDescriptorProto } };
}

function refusal(errorCode: number, errorMessage: string): Response {
  return { $case: "errorResponse", value: { errorCode, errorMessage } };
}
