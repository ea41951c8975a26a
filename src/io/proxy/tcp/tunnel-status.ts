import type { Socket } from "node:net";

/**
 * An ALPN protocol between agents. The agent beside the instance sends one line before the program's bytes: an empty one
 * when it has connected the program, or else why not. So the caller can try another instance, and can name the reason.
 */
export const TUNNEL_STATUS_PROTOCOL = "weir-tcp-status";

export const CONNECTED_LINE = "\n";

const MAX_LINE_LENGTH = 1_000;

/** The agent beside the instance does not allow this caller. */
export class TunnelDenied extends Error {}

export function hasTunnelStatus(socket: Socket): boolean {
  return "alpnProtocol" in socket && socket.alpnProtocol === TUNNEL_STATUS_PROTOCOL;
}

export function refusalLine(message: string): string {
  return `${message.slice(0, MAX_LINE_LENGTH).replaceAll("\n", " ")}\n`;
}

/** @param bytes the first that arrived; a line fits into one TLS record. @returns the program's bytes, or the refusal */
export function readTunnelStatus(bytes: Buffer): Buffer | Error {
  if (bytes[0] === CONNECTED_LINE.charCodeAt(0)) return bytes.subarray(1);
  const line = bytes.toString("utf8", 0, 4 * MAX_LINE_LENGTH).split("\n")[0] ?? "";
  const message = `its agent says: ${line.replace(/\.$/, "")}`;
  return line.startsWith("403:") ? new TunnelDenied(message) : new Error(message);
}
