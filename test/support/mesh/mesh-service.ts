import type { IncomingHttpHeaders, RequestListener } from "node:http";
import type { ConnectOptions, Mesh } from "../../../src/apps/library/main.ts";
import { aControlPlaneServer, aMesh, aServer, registerEndpoint } from "./mesh.ts";

/** A request as its service received it, with the whole body. */
export interface EchoedRequest {
  readonly method: string | undefined;
  readonly url: string | undefined;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

/** Starts a mesh with one real HTTP server for each service. */
export async function aMeshWithServices(
  services: Readonly<Record<string, RequestListener>>,
  options: ConnectOptions = {},
): Promise<Mesh> {
  const { address } = await aControlPlaneServer();
  for (const [service, listener] of Object.entries(services)) {
    const { port } = await aServer(listener);
    await registerEndpoint(address, `${service}-1`, port, { service });
  }
  return await aMesh(address, options);
}

/** A request listener that responds with the request, as JSON. */
export const echoRequest: RequestListener = async (request, response) => {
  const { method, url, headers } = request;
  const body = Buffer.concat(await request.toArray()).toString();
  response.end(JSON.stringify({ method, url, headers, body } satisfies EchoedRequest));
};
