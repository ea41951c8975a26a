// The servers and clients of the Docker run. The program needs no packages, and exits immediately on SIGTERM.
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import http from "node:http";
import http2 from "node:http2";
import net from "node:net";
import { hostname } from "node:os";
import { buffer, json, text } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";

const { VERSION: version } = process.env;
const agent = new http.Agent({ keepAlive: true });
const print = (value) => process.stdout.write(`${JSON.stringify(value)}\n`);
const ignore = () => undefined;

function grpcFrame(message) {
  const frame = Buffer.from(`\0\0\0\0\0${message}`);
  frame.writeUInt32BE(frame.length - 5, 1);
  return frame;
}

/** Serves HTTP, gRPC and a TCP echo. The path of an HTTP request is its duration in milliseconds, and the services to pass it through. */
function serve(service) {
  const answer = (body, headers) =>
    JSON.stringify({ service, version, body, host: hostname(), caller: headers["x-weir-caller"] });
  const serveHttp = async (request, response) => {
    const body = await text(request);
    if (body === "slow") print("a slow request has arrived");
    if (body === "stream") return response.write("open\n");
    const [, durationMs, next, ...further] = request.url.split("/");
    await delay(Number(durationMs));
    if (next === undefined) return response.end(answer(body, request.headers));
    return post([`${next}:8080`, durationMs, ...further].join("/"), body).then(
      (got) => response.end(JSON.stringify(got)),
      (error) => response.writeHead(502).end(error.message),
    );
  };
  const serveGrpc = async (request, response) => {
    const body = (await buffer(request)).subarray(5).toString();
    await delay(200);
    response
      .writeHead(200, { "content-type": "application/grpc" })
      .addTrailers({ "grpc-status": "0" });
    response.end(grpcFrame(answer(body, request.headers)));
  };
  http2.createServer((...exchange) => void serveGrpc(...exchange).catch(ignore)).listen(9090);
  http.createServer((...exchange) => void serveHttp(...exchange).catch(ignore)).listen(8080);
  net.createServer((socket) => socket.on("error", ignore).pipe(socket).write(service)).listen(5432);
}

async function post(target, body) {
  const [response] = await once(
    http.request(`http://${target}`, { method: "POST", agent }).end(body),
    "response",
  );
  const { localPort } = response.socket;
  if (response.statusCode !== 200)
    throw new Error(`${response.statusCode} ${await text(response)}`);
  return { ...(await json(response)), localPort };
}

async function callGrpc(session, body) {
  const stream = session.request({
    ":method": "POST",
    ":path": "/shop.Orders/Place",
    "content-type": "application/grpc",
    te: "trailers",
  });
  const fields = {};
  for (const event of ["response", "trailers"])
    stream.on(event, (more) => Object.assign(fields, more));
  const frame = await buffer(stream.end(grpcFrame(body)));
  if (fields["grpc-status"] !== "0")
    throw new Error(`gRPC ${fields["grpc-status"]} ${fields["grpc-message"]}`);
  return JSON.parse(frame.subarray(5));
}

function connectTcp(target) {
  const [host, port] = target.split(":");
  return net.connect(Number(port), host).setEncoding("utf8");
}

/** Starts ten POSTs and ten gRPC calls a second without retries, uses one TCP connection, and prints its totals. */
async function load(caller, httpTarget, grpcTarget, tcpTarget) {
  // Imported here, because stripping its types would slow down the start of every server.
  const { LoadLoop } = await import("../../support/load/load-loop.ts");
  const totals = { requests: 0, slowestMs: 0, version: "" };
  const problems = { failed: [], wrong: [] };
  const note = (kind, problem) => problems[kind].push(`${new Date().toISOString()} ${problem}`);
  const session = http2
    .connect(`http://${grpcTarget}`)
    .on("error", (error) => note("failed", error));
  const tcp = connectTcp(tcpTarget)
    .on("error", ignore)
    .on("close", () => note("failed", "the TCP connection closed"));
  const pending = new Map();
  const send = async (call) => {
    const body = `order ${++totals.requests}`;
    pending.set(body, Date.now());
    try {
      const got = await call(body);
      totals.version = got.version;
      if (got.body !== body || got.service !== "orders" || !got.caller?.endsWith(`/${caller}`))
        note("wrong", JSON.stringify(got));
    } finally {
      totals.slowestMs = Math.max(totals.slowestMs, Date.now() - pending.get(body));
      pending.delete(body);
    }
  };
  const loops = [(body) => post(`${httpTarget}/200`, body), (body) => callGrpc(session, body)].map(
    (call) => new LoadLoop({ everyMs: 100 }, () => send(call)),
  );
  let expected = "db";
  let echoedAtMs = 0;
  tcp.on("data", (echo) => {
    if (!expected.startsWith(echo)) note("wrong", `the TCP connection returned ${echo}`);
    [expected, echoedAtMs] = [expected.slice(echo.length), Date.now()];
  });
  for (;;) {
    expected += totals.requests;
    tcp.write(String(totals.requests));
    const failures = [...problems.failed, ...loops.flatMap((loop) => loop.failures)];
    print({
      ...totals,
      failed: failures.length,
      wrong: problems.wrong.length,
      problems: [...failures, ...problems.wrong]
        .sort()
        .slice(0, 5)
        .map((line) => `${caller}: ${line}`),
      settledUntilMs: Math.min(tcp.destroyed ? Date.now() : echoedAtMs, ...pending.values()),
    });
    await delay(100);
  }
}

const CLIENTS = {
  post,
  resolve: (name) => lookup(name),
  async greet(target) {
    const [service] = await once(connectTcp(target), "data", {
      signal: AbortSignal.timeout(3_000),
    });
    return { service };
  },
  async spread(target) {
    const answers = [];
    const count = (field) => new Set(answers.map((one) => one[field])).size;
    // The default policy avoids a new container for a while if its first response was slow.
    while (count("host") < 3 && answers.length < 3_000) answers.push(await post(target, ""));
    return { hosts: count("host"), connections: count("localPort") };
  },
};

process.on("SIGTERM", () => process.exit(0));
const [mode, ...args] = process.argv.slice(2);
if (mode === "serve") serve(...args);
else if (mode === "load") await load(...args);
else {
  print(await CLIENTS[mode](...args).catch((error) => ({ error: error.message })));
  process.exit(0);
}
