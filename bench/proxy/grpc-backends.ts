/** gRPC servers from another project, with which gRPC's implementations test each other. */
import { freePort } from "../../test/support/harness/free-port.ts";
import { goProgram } from "../go-program.ts";
import { type Server, startProgram } from "../processes.ts";
import { BACKENDS, type Backends } from "./backends.ts";

const SOURCE = "google.golang.org/grpc/interop/server";
const VERSION = "v1.86.0";

/** @throws Error that names what is missing. */
export async function startGrpcBackends(): Promise<Backends> {
  const binary = await goProgram(SOURCE, VERSION);
  const servers: Server[] = [];
  for (let i = 0; i < BACKENDS; i++) {
    const port = await freePort();
    const command = [binary, "-port", String(port)];
    servers.push(await startProgram("the gRPC server", command, `127.0.0.1:${port}`));
  }
  return {
    addresses: servers.map(({ address }) => address),
    async stop() {
      await Promise.all(servers.map((server) => server.stop()));
    },
  };
}
