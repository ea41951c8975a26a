import { EventEmitter } from "node:events";
import type { Socket } from "node:net";
import { beforeEach, expect, test } from "vitest";
import { MAX_CLEANUPS_PER_TURN } from "./broken-connections.ts";
import {
  ADMITTED_PER_PAUSE,
  ConnectionGate,
  MAX_ADMITTED_PER_TURN,
  MAX_QUEUE_WAIT_MS,
  MAX_QUEUED_CONNECTIONS,
} from "./connection-gate.ts";
import {
  HANDSHAKE_SLOT_MS,
  MAX_PENDING_HANDSHAKES,
  PendingHandshakes,
} from "./pending-handshakes.ts";

class FakeSocket extends EventEmitter {
  readonly id: number;
  readonly remoteAddress = "10.0.0.1";
  destroyed = false;
  wasReset = false;

  constructor(id: number) {
    super();
    this.id = id;
  }

  get remotePort(): number {
    return this.id;
  }

  destroy(_error?: Error): void {
    this.destroyed = true;
  }

  resetAndDestroy(): void {
    this.wasReset = true;
    this.destroyed = true;
  }
}

let nowMs: number;
let turns: (() => void)[];
let pauses: (() => void)[];
let handshakes: PendingHandshakes;
let opened: number[];
let sockets: FakeSocket[];
let gate: ConnectionGate;

beforeEach(() => {
  nowMs = 0;
  turns = [];
  pauses = [];
  handshakes = new PendingHandshakes(() => nowMs);
  opened = [];
  sockets = [];
  gate = new ConnectionGate({
    open: (socket) => void opened.push((socket as unknown as FakeSocket).id),
    handshakes,
    nowMs: () => nowMs,
    nextTurn: (task) => void turns.push(task),
    later: (task) => void pauses.push(task),
  });
});

function come(count: number): void {
  for (let i = 0; i < count; i++) {
    const socket = new FakeSocket(sockets.length);
    sockets.push(socket);
    gate.admit(socket as unknown as Socket);
  }
}

function turn(): void {
  for (const task of turns.splice(0)) task();
}

function pause(): void {
  for (const task of pauses.splice(0)) task();
}

/** Simulates the arrival of a client's first request. */
function speak(id: number): void {
  handshakes.finished({ getPeer: () => `10.0.0.1:${id}` });
}

/** Simulates a connection reset by the peer, as Node reports it. */
function breakOff(socket: FakeSocket | undefined): void {
  socket?.destroy(Object.assign(new Error("read ECONNRESET"), { syscall: "read" }));
}

const cutOff = () => sockets.filter(({ destroyed }) => destroyed).map(({ id }) => id);

test("a small number of connections is admitted immediately", () => {
  come(3);
  expect(opened).toEqual([0, 1, 2]);
  turn();
  expect(turns).toEqual([]);
});

test("a burst of connections is admitted in batches, newest first", () => {
  come(3 * MAX_ADMITTED_PER_TURN);
  expect(opened).toHaveLength(MAX_ADMITTED_PER_TURN);
  turn();
  expect(opened).toHaveLength(2 * MAX_ADMITTED_PER_TURN);
  expect(opened[MAX_ADMITTED_PER_TURN]).toBe(3 * MAX_ADMITTED_PER_TURN - 1);
  // A new connection waits for the next turn, as the others do.
  come(1);
  expect(gate.waitingCount).toBe(MAX_ADMITTED_PER_TURN + 1);
  turn();
  turn();
  expect(opened).toHaveLength(3 * MAX_ADMITTED_PER_TURN + 1);
  expect(new Set(opened).size).toBe(opened.length);
  expect(cutOff()).toEqual([]);
});

test("a connection that was queued until its client would time out is reset", () => {
  come(2 * MAX_ADMITTED_PER_TURN);
  nowMs = MAX_QUEUE_WAIT_MS;
  come(1);
  turn();
  expect(opened.at(-1)).toBe(2 * MAX_ADMITTED_PER_TURN);
  expect(cutOff()).toEqual(
    Array.from({ length: MAX_ADMITTED_PER_TURN }, (_, i) => MAX_ADMITTED_PER_TURN + i),
  );
  expect(sockets.filter(({ wasReset }) => wasReset)).toHaveLength(MAX_ADMITTED_PER_TURN);
  expect(gate.waitingCount).toBe(0);
});

test("a connection that breaks while queued is skipped, and its error is ignored", () => {
  come(MAX_ADMITTED_PER_TURN + 2);
  sockets.at(-1)?.emit("error", new Error("ECONNRESET"));
  sockets.at(-1)?.destroy();
  turn();
  expect(opened).toHaveLength(MAX_ADMITTED_PER_TURN + 1);
});

test("a full connection queue drops its oldest connection", () => {
  come(MAX_ADMITTED_PER_TURN + MAX_QUEUED_CONNECTIONS + 1);
  expect(gate.waitingCount).toBe(MAX_QUEUED_CONNECTIONS);
  expect(cutOff()).toEqual([MAX_ADMITTED_PER_TURN]);
});

test("after the connection gate is closed, it closes queued and new connections", () => {
  come(MAX_ADMITTED_PER_TURN + 1);
  gate.close();
  come(1);
  turn();
  expect(opened).toHaveLength(MAX_ADMITTED_PER_TURN);
  expect(cutOff()).toEqual([MAX_ADMITTED_PER_TURN, MAX_ADMITTED_PER_TURN + 1]);
});

test("while too many handshakes are pending, a few connections are admitted after each pause", () => {
  come(2 * MAX_PENDING_HANDSHAKES);
  while (turns.length > 0) turn();
  expect(opened).toHaveLength(MAX_PENDING_HANDSHAKES);
  pause();
  expect(opened).toHaveLength(MAX_PENDING_HANDSHAKES + ADMITTED_PER_PAUSE);
  // A second request on the same connection frees no further handshake slot.
  for (let i = 0; i < 80; i++) speak(i % 40);
  pause();
  expect(opened).toHaveLength(MAX_PENDING_HANDSHAKES + 40);
});

test("a silent connection counts as a pending handshake only for a limited time", () => {
  come(MAX_PENDING_HANDSHAKES);
  while (turns.length > 0) turn();
  nowMs = HANDSHAKE_SLOT_MS - 1;
  come(40);
  turn();
  expect(opened).toHaveLength(MAX_PENDING_HANDSHAKES);
  nowMs = HANDSHAKE_SLOT_MS;
  pause();
  expect(opened).toHaveLength(MAX_PENDING_HANDSHAKES + 40);
});

test("broken connections are cleaned up in batches before new connections are admitted", () => {
  const count = MAX_CLEANUPS_PER_TURN + 1;
  for (let i = 0; i < count; i++) {
    come(1);
    turn();
  }
  for (const socket of sockets) breakOff(socket);
  come(1);
  expect(cutOff()).toEqual([]);
  turn();
  expect(cutOff()).toEqual(Array.from({ length: MAX_CLEANUPS_PER_TURN }, (_, i) => i));
  expect(opened).toHaveLength(count);
  turn();
  expect(cutOff()).toHaveLength(count);
  expect(opened).toHaveLength(count + 1);
  turn();
  expect(turns).toEqual([]);
});

test("a connection that the server closes is destroyed immediately, without waiting for batched cleanup", () => {
  come(2);
  turn();
  sockets[0]?.destroy();
  expect(cutOff()).toEqual([0]);
  breakOff(sockets[1]);
  expect(cutOff()).toEqual([0]);
  sockets[1]?.destroy();
  expect(cutOff()).toEqual([0, 1]);
});
