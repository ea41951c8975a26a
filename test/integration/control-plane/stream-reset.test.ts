import { constants } from "node:http2";
import { Metadata, type ServiceError, status } from "@grpc/grpc-js";
import { expect, onTestFinished, test } from "vitest";
import {
  ServerReflectionClient,
  ServerReflectionService,
} from "../../../src/gen/grpc/reflection/v1/reflection.ts";
import { startGrpcServer } from "../../../src/shared/grpc/server/server.ts";
import { http2StreamOf } from "../../../src/shared/grpc/server/unread-answers.ts";
import { AdmissionQueues } from "../../../src/shared/listener/admission.ts";
import { TokenList } from "../../../src/shared/tls/token-list.ts";
import { connectTestClient } from "../../support/control-plane/grpc-test-server.ts";

const TOKEN = "0123456789abcdef0123";

test.each([
  { port: "an open port", security: {} },
  {
    port: "a port with tokens",
    security: { tokens: new TokenList([{ name: "a", token: TOKEN }]) },
  },
])(
  "a gRPC client gets RESOURCE_EXHAUSTED when its stream on $port is reset with ENHANCE_YOUR_CALM",
  async (on) => {
    const serverReflectionInfo = (call: object) =>
      http2StreamOf(call)?.close(constants.NGHTTP2_ENHANCE_YOUR_CALM);
    const service = { definition: ServerReflectionService, handlers: { serverReflectionInfo } };
    const server = await startGrpcServer("127.0.0.1:0", [service], {
      admission: new AdmissionQueues(),
      security: on.security,
    });
    onTestFinished(() => server.stop());
    const metadata = new Metadata();
    metadata.set("authorization", `Bearer ${TOKEN}`);
    const client = connectTestClient(ServerReflectionClient, server.address);
    const stream = client.serverReflectionInfo(metadata);
    stream.on("data", () => undefined);
    const error = await new Promise<ServiceError>((resolve) => stream.on("error", resolve));
    expect(error.code).toBe(status.RESOURCE_EXHAUSTED);
  },
);
