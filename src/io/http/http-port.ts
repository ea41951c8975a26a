import type { AddressInfo, Server, Socket } from "node:net";
import { MeshError } from "../../core/model/mesh-error.ts";
import { type BindOptions, bind } from "../listener/bind.ts";
import { parseListenAddress } from "../listener/listen-address.ts";

/** A client that takes nothing of its answer for this long does not read, and the answer would stay in memory. */
export const UNREAD_MS = 30_000;

/** Long answers are written in such parts, because a socket does not tell how much of one write its client has taken. */
export const PART_BYTES = 256 * 1_024;

export interface RunningHttp {
  /** `host:port` as bound. */
  readonly address: string;
  /** Closes all connections at once. */
  stop(): Promise<void>;
}

export interface HttpPortOptions extends BindOptions {
  /** For errors: `the admin port`. */
  readonly name: string;
  /** The setting that moves it: `--admin`. */
  readonly flag: string;
  /** More at a time are a mistake or an attack. */
  readonly maxConnections: number;
}

/** @throws MeshError LISTEN_FAILED that says what to do. */
export async function openPort(
  server: Server,
  listen: string,
  options: HttpPortOptions,
): Promise<RunningHttp> {
  const sockets = new Set<Socket>();
  server.maxConnections = options.maxConnections;
  server.on("connection", (socket) => {
    sockets.add(socket);
    socket.once("close", () => sockets.delete(socket));
  });
  await bind(server, parseListenAddress(listen), options).catch((error: unknown) => {
    throw listenError(listen, options, error instanceof MeshError ? error.cause : error);
  });
  const { port } = server.address() as AddressInfo;
  return {
    address: `${listen.slice(0, listen.lastIndexOf(":"))}:${port}`,
    stop: () =>
      new Promise((done) => {
        server.close(() => done());
        for (const socket of sockets) socket.destroy();
      }),
  };
}

function listenError(listen: string, { name, flag }: HttpPortOptions, cause: unknown): MeshError {
  const isInUse = cause instanceof Error && "code" in cause && cause.code === "EADDRINUSE";
  const why = isInUse ? "the port is in use" : String(cause);
  return new MeshError(
    "LISTEN_FAILED",
    `cannot listen on ${listen} for ${name}: ${why}; stop what listens there, or choose another one with ${flag}`,
    { cause },
  );
}
