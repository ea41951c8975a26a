import { createSocket } from "node:dgram";
import { errorCode } from "../../../../shared/files/storage-error.ts";
import { RULES_CHECK_PORT } from "../../upstreams/core/capture-rules.ts";

/**
 * Tests the rules with a `proofAddress`, without privileges: the kernel reports a dropped datagram to its sender. A
 * second datagram must pass, so that another firewall is not mistaken for the rules.
 */
export async function isProven(proofAddress: string): Promise<boolean> {
  const socket = createSocket("udp4");
  const send = (port: number): Promise<Error | null> =>
    new Promise((resolve) => socket.once("error", resolve).send("", port, proofAddress, resolve));
  const [dropped, passed] = [await send(RULES_CHECK_PORT), await send(RULES_CHECK_PORT + 1)];
  socket.close();
  return errorCode(dropped) === "EPERM" && passed === null;
}
