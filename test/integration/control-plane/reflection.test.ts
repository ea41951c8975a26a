import { spawn } from "node:child_process";
import { text } from "node:stream/consumers";
import { expect, test } from "vitest";
import { reflectionServices } from "../../../src/api/grpc/reflection.ts";
import {
  type ServerReflectionRequest,
  type ServerReflectionResponse,
  ServerReflectionClient as V1,
} from "../../../src/gen/grpc/reflection/v1/reflection.ts";
import { ServerReflectionClient as V1Alpha } from "../../../src/gen/grpc/reflection/v1alpha/reflection.ts";
import { AdminServiceService } from "../../../src/gen/weir/v1/admin.ts";
import { DiscoveryServiceService } from "../../../src/gen/weir/v1/discovery.ts";
import { RegistryServiceService } from "../../../src/gen/weir/v1/registry.ts";
import { HealthRegistry } from "../../../src/shared/grpc/server/health.ts";
import {
  connectTestClient,
  startTestGrpcServer,
} from "../../support/control-plane/grpc-test-server.ts";

/** Services without handlers, because reflection only needs their definitions. */
const SERVED = [DiscoveryServiceService, RegistryServiceService, AdminServiceService].map(
  (definition) => ({ definition, handlers: {} }),
);

async function bufCurl(args: readonly string[]): Promise<string> {
  const flags = ["curl", "--protocol", "grpc", "--http2-prior-knowledge"];
  const child = spawn("node_modules/.bin/buf", [...flags, ...args], {
    stdio: ["ignore", "pipe", "pipe"],
  });
  const [out, errors] = await Promise.all([text(child.stdout), text(child.stderr)]);
  return out + errors;
}

test("buf curl lists the methods and calls one, without any proto file", async () => {
  const health = new HealthRegistry().service();
  const address = await startTestGrpcServer([...reflectionServices([...SERVED, health]), health]);
  const listed = await bufCurl(["--list-methods", `http://${address}`]);
  const methods = listed.trim().split("\n");
  expect(methods).toContain("weir.v1.DiscoveryService/Watch");
  expect(methods).toContain("weir.v1.RegistryService/Register");
  expect(methods).toContain("weir.v1.AdminService/GetStatus");
  expect(listed).not.toMatch(/etcdserverpb|PolicyService/);
  const checked = await bufCurl([`http://${address}/grpc.health.v1.Health/Check`]);
  expect(JSON.parse(checked)).toEqual({ status: "SERVING" });
});

type Question = ServerReflectionRequest["messageRequest"];

/** Sends the reflection requests on one stream, and resolves with the responses. */
function ask(
  client: InstanceType<typeof V1> | InstanceType<typeof V1Alpha>,
  questions: Question[],
): Promise<ServerReflectionResponse["messageResponse"][]> {
  return new Promise((resolve, reject) => {
    const answers: ServerReflectionResponse["messageResponse"][] = [];
    const call = client.serverReflectionInfo();
    call.on("data", ({ messageResponse }: ServerReflectionResponse) =>
      answers.push(messageResponse),
    );
    call.on("error", reject);
    call.on("end", () => resolve(answers));
    for (const messageRequest of questions) call.write({ host: "", messageRequest });
    call.end();
  });
}

test.each([
  { version: "v1", Client: V1 },
  { version: "v1alpha", Client: V1Alpha },
])(
  "reflection $version resolves files and symbols, and returns errors for unknown names",
  async ({ Client }) => {
    const address = await startTestGrpcServer(reflectionServices(SERVED));
    const answers = await ask(connectTestClient(Client, address), [
      { $case: "listServices", value: "*" },
      { $case: "fileByFilename", value: "weir/v1/types.proto" },
      { $case: "fileContainingSymbol", value: "weir.v1.DiscoveryService.Watch" },
      { $case: "fileContainingSymbol", value: "weir.v1.Instance.MetadataEntry.key" },
      { $case: "fileContainingSymbol", value: "weir.v1.Nothing\u001b" },
      { $case: "allExtensionNumbersOfType", value: "weir.v1.Instance" },
      undefined,
    ]);
    const [services, file, ofMethod, ofField, unknown, extensions, empty] = answers;
    expect(services).toMatchObject({ $case: "listServicesResponse" });
    expect(fileCount(file)).toBe(2);
    expect(fileCount(ofMethod)).toBe(6);
    expect(fileCount(ofField)).toBe(2);
    const missing = { errorCode: 5, errorMessage: 'no symbol "weir.v1.Nothing\\u001b"' };
    expect(unknown).toEqual({ $case: "errorResponse", value: missing });
    expect(extensions).toMatchObject({ $case: "errorResponse", value: { errorCode: 5 } });
    expect(empty).toMatchObject({ $case: "errorResponse", value: { errorCode: 3 } });
  },
);

function fileCount(answer: ServerReflectionResponse["messageResponse"]): number | undefined {
  return answer?.$case === "fileDescriptorResponse"
    ? answer.value.fileDescriptorProto.length
    : undefined;
}
