import { Client, credentials } from "@grpc/grpc-js";
import { registerGrpcMesh } from "../../../src/apps/library/io/grpc/mesh-scheme.ts";
import { ECHO_METHODS } from "../proxy/echo-server.ts";
import { endpointForServer, FakeChannelMesh } from "./channel-mesh.ts";

/**
 * Calls an echo server at the port given as argument, and closes the mesh but not the gRPC client. The program should
 * then exit by itself.
 */
const mesh = new FakeChannelMesh();
mesh.setEndpoints([endpointForServer({ name: "a", port: Number(process.argv[2]) })]);
const close = registerGrpcMesh("default", mesh.services);
const client = new Client("weir:orders", credentials.createInsecure());
const { path, requestSerialize, responseDeserialize } = ECHO_METHODS.unary;
client.makeUnaryRequest(path, requestSerialize, responseDeserialize, "hello", (error, answer) => {
  process.stdout.write(error === null ? (answer ?? "") : error.message);
  close();
});
