/**
 * A payment service with one worker, which a supervisor replaces when it dies. The worker writes what it does with each
 * `POST /ID/FAULT` to the ledger. Arguments: the ledger's path, and `PORT=IDLE_MS` for each port.
 */
import { type ChildProcess, fork } from "node:child_process";
import { appendFileSync, readFileSync } from "node:fs";
import { createServer as createHttpServer, type RequestListener } from "node:http";
import { createServer, type Socket } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { CLOSE_DELAY_MS, type Crash } from "./scenarios.ts";

const [ledger = "", ...ports] = process.argv.slice(2);

function supervise(): void {
  let worker: ChildProcess;
  const start = (): void => {
    const own = fork(import.meta.filename, [ledger]);
    worker = own;
    // The successor comes first, because a connection that is handed to a dying worker would hang.
    own.once("message", () => {
      start();
      own.kill("SIGKILL");
    });
  };
  start();
  for (const [port, idleMs] of ports.map((one) => one.split("=").map(Number))) {
    createServer({ pauseOnConnect: true }, (socket) => {
      worker.send({ idleMs }, socket, (error) => error && socket.destroy());
    }).listen(port, "127.0.0.1");
  }
}

const pay: RequestListener = async (request, response) => {
  const [, id, fault] = (request.url ?? "").split("/");
  const write = (event: string): void => appendFileSync(ledger, `${event} ${id}\n`);
  const crashAt = (point: Crash): void => {
    // A repeated request finds a healthy worker.
    if (fault !== point || readFileSync(ledger, "utf8").includes(`crashed ${id}\n`)) return;
    write("crashed");
    process.send?.("crash");
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
  };
  if (request.method !== "POST") return void response.end("<!doctype html>");
  crashAt("before");
  write("begun");
  request.on("data", () => crashAt("during"));
  await new Promise((resolve) => request.once("end", resolve));
  write("booked");
  if (fault === "responding") response.writeHead(200, { "content-length": 4 }).write("pa");
  if (fault !== "none") await delay(200);
  crashAt("after");
  crashAt("responding");
  response.end(response.headersSent ? "id" : "paid");
};

/** Like gunicorn and uvicorn, the worker does not announce when it closes an idle connection. */
function work(): void {
  const idleTimes = new WeakMap<Socket, number>();
  const timers = new WeakMap<Socket, NodeJS.Timeout>();
  const closing = new WeakSet<Socket>();
  const server = createHttpServer({ keepAliveTimeout: 0 }, (request, response) => {
    const { socket } = request;
    if (closing.has(socket)) return;
    clearTimeout(timers.get(socket));
    const close = (): void => {
      closing.add(socket);
      setTimeout(() => socket.destroy(), CLOSE_DELAY_MS);
    };
    response.once("finish", () => timers.set(socket, setTimeout(close, idleTimes.get(socket))));
    pay(request, response);
  });
  process.on("message", ({ idleMs }: { idleMs: number }, socket: Socket | undefined) => {
    if (socket === undefined) return;
    idleTimes.set(socket, idleMs);
    server.emit("connection", socket.resume());
  });
  process.once("disconnect", () => process.exit());
}

if (ports.length > 0) supervise();
else work();
