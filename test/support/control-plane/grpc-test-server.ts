import {
  type ChannelCredentials,
  type Client,
  type ClientOptions,
  credentials,
} from "@grpc/grpc-js";
import { onTestFinished } from "vitest";
import { type GrpcService, startGrpcServer } from "../../../src/shared/grpc/server/server.ts";
import { AdmissionQueues } from "../../../src/shared/listener/admission.ts";

/** Runs a real gRPC server on a free port until the test ends. @returns the server's address */
export async function startTestGrpcServer(services: readonly GrpcService[]): Promise<string> {
  const server = await startGrpcServer("127.0.0.1:0", services, {
    admission: new AdmissionQueues(),
  });
  onTestFinished(() => server.stop());
  return server.address;
}

type ClientClass<T extends Client> = new (
  address: string,
  credentials: ChannelCredentials,
  options?: Partial<ClientOptions>,
) => T;

/** A client with its own connection, closed when the test ends. */
export function connectTestClient<T extends Client>(Type: ClientClass<T>, address: string): T {
  const options = { "grpc.use_local_subchannel_pool": 1 };
  const client = new Type(address, credentials.createInsecure(), options);
  onTestFinished(() => client.close());
  return client;
}
