import { createSocket } from "node:dgram";
import { once } from "node:events";
import { decode, encode } from "dns-packet";
import { splitHostPort } from "../../../src/shared/core/host-port.ts";

/** Asks over UDP with EDNS, as resolvers do. @returns the records as text */
export async function dns(address: string, type: "A" | "SRV", name: string): Promise<string> {
  const { host, port } = splitHostPort(address);
  const edns = { type: "OPT", name: ".", udpPayloadSize: 1_232 } as const;
  const query = encode({ questions: [{ type, name }], additionals: [edns as never] });
  await using socket = createSocket("udp4");
  socket.send(query, port, host);
  const [response] = await once(socket, "message", { signal: AbortSignal.timeout(30_000) });
  const { answers, additionals } = decode(response);
  return JSON.stringify([answers, additionals]);
}
