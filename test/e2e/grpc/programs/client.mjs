/**
 * Calls a gRPC service with grpc-js, on one channel. Arguments: TARGET AUTHORITY.
 *
 * Commands are lines on stdin: `equal COUNT`, `start`, `report`, `finish`. Answers are lines of JSON.
 */
import { createInterface } from "node:readline/promises";
import { Readable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { Client, credentials, status } from "@grpc/grpc-js";
import { register, XdsChannelCredentials } from "@grpc/grpc-js-xds";

const SERVICE = "/weir.test.Echo/";
const PIECES = 20;
const MS_BETWEEN_PIECES = 50;

/** A 1 MB message, which exceeds the initial HTTP/2 flow-control window. */
const LONG = "hello".repeat(200_000);

/** The call deadline. It is far longer than any call takes, so that hung calls fail but slow calls do not. */
const DEADLINE_MS = 30_000;

/** A unary call takes about 1 ms. Without a pause, unary calls would starve the other kinds. */
const MS_BETWEEN_CALLS = 5;

const EQUAL_CALLERS = 8;

const eachPiece = Array.from({ length: PIECES }, (_, piece) => `${piece}`);

/** Per call kind: the concurrency, the function that starts a call, and the expected response payloads. */
const KINDS = {
  Unary: { callers: 4, start: unary("hello"), wanted: ["hello"] },
  Long: { callers: 1, start: unary(LONG), wanted: [LONG] },
  ServerStream: { callers: 2, start: serverStream, wanted: eachPiece },
  ClientStream: { callers: 2, start: clientStream, wanted: [`${PIECES}`] },
  BidiStream: { callers: 2, start: bidiStream, wanted: eachPiece },
};

register();
const [target, authority] = process.argv.slice(2);
const plaintext = credentials.createInsecure();
const transport = process.env.XDS_CREDENTIALS ? new XdsChannelCredentials(plaintext) : plaintext;
// Retries are disabled, so that every failed call is reported.
const client = new Client(target, transport, {
  "grpc.default_authority": authority,
  "grpc.enable_retries": 0,
  "grpc.enable_http_proxy": 0,
});

/** Messages are plain bytes, so that no generated code is needed. */
const codec = [(text) => Buffer.from(text), String];

const options = () => ({ deadline: Date.now() + DEADLINE_MS });

/** Wraps a call with a single response in a promise. */
function oneAnswer(begin) {
  return new Promise((resolve, reject) => {
    begin((error, answer) => (error ? reject(error) : resolve([answer])));
  });
}

function unary(text) {
  return (path) =>
    oneAnswer((done) => client.makeUnaryRequest(path, ...codec, text, options(), done));
}

function serverStream(path) {
  return Array.fromAsync(client.makeServerStreamRequest(path, ...codec, "0", options()));
}

function clientStream(path) {
  return oneAnswer((done) =>
    Readable.from(pieces()).pipe(client.makeClientStreamRequest(path, ...codec, options(), done)),
  );
}

function bidiStream(path) {
  const call = client.makeBidiStreamRequest(path, ...codec, options());
  return Array.fromAsync(Readable.from(pieces()).pipe(call));
}

async function* pieces() {
  for (const piece of eachPiece) {
    yield piece;
    await sleep(MS_BETWEEN_PIECES);
  }
}

/** Makes one call, and returns the instance that answered. */
async function call(kind) {
  const { start, wanted } = KINDS[kind];
  const answers = await start(SERVICE + kind);
  const [name] = (answers[0] ?? "").split(" ", 1);
  const expected = wanted.map((content) => `${name} ${content}`);
  if (!isDeepStrictEqual(answers, expected))
    throw new Error(`the answers are ${JSON.stringify(answers).slice(0, 200)}`);
  return name;
}

const emptyReport = () => ({ calls: {}, answered: {}, failures: [] });

async function once(kind, { calls, answered, failures }) {
  const startedAt = new Date();
  try {
    const name = await call(kind);
    answered[name] = (answered[name] ?? 0) + 1;
  } catch (error) {
    const failure = error.code in status ? `${status[error.code]}: ${error.details}` : `${error}`;
    failures.push(`${startedAt.toISOString()} ${kind}, ${Date.now() - startedAt} ms: ${failure}`);
  }
  calls[kind] = (calls[kind] ?? 0) + 1;
}

/** Makes `count` unary calls from several concurrent callers. */
async function equal(count) {
  const report = emptyReport();
  const some = async (_, caller) => {
    const share = Math.floor((count + caller) / EQUAL_CALLERS);
    for (let made = 0; made < share; made++) await once("Unary", report);
  };
  await Promise.all(Array.from({ length: EQUAL_CALLERS }, some));
  return report;
}

const steady = emptyReport();
let isStopped = false;
let callers = [];

async function repeat(kind) {
  while (!isStopped) {
    await sleep(MS_BETWEEN_CALLS);
    await once(kind, steady);
  }
}

function start() {
  callers = Object.entries(KINDS).flatMap(([kind, { callers: count }]) =>
    Array.from({ length: count }, () => repeat(kind)),
  );
}

for await (const line of createInterface({ input: process.stdin })) {
  const [command, argument] = line.split(" ");
  let reported = steady;
  if (command === "equal") reported = await equal(Number(argument));
  else if (command === "start") start();
  else if (command === "finish") {
    isStopped = true;
    await Promise.all(callers);
  }
  process.stdout.write(`${JSON.stringify(reported)}\n`);
}
// Exits explicitly, because reconnecting to an unreachable control plane would keep the process alive.
process.exit();
