/** `node proxy-echo-server.ts LISTEN`: a gRPC server that sends every message back. */
import {
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  type ServerUnaryCall,
  type sendUnaryData,
} from "@grpc/grpc-js";
import { ANY_SIZE, ECHO_METHODS } from "./echo-methods.ts";

const server = new Server({ "grpc.enable_channelz": 0, ...ANY_SIZE });
server.addService(ECHO_METHODS, {
  unary: (call: ServerUnaryCall<Buffer, Buffer>, reply: sendUnaryData<Buffer>) =>
    reply(null, call.request),
  stream: (call: ServerDuplexStream<Buffer, Buffer>) => {
    call.on("data", (message: Buffer) => call.write(message));
    call.on("end", () => call.end());
    call.on("error", () => {});
  },
});
server.bindAsync(process.argv[2] ?? "", ServerCredentials.createInsecure(), (error) => {
  if (error !== null) throw error;
});
