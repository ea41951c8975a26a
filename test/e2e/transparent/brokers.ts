import { repositoryFile } from "../../support/docs/text-fences.ts";
import { findNatsServer } from "../../support/replication/nats-server.ts";
import {
  appendToFileScript,
  documentedAgentSetup,
  documentedCommands,
  type ServerUnderTest,
  tcpConnectCheckScript,
} from "./subject.ts";

export const SOCKET_IO_PACKAGES = ["socket.io@4.8.1", "socket.io-client@4.8.1"];

const RABBITMQ_SETTINGS = `
listeners.tcp.1 = 127.0.0.1:5672
listeners.tcp.2 = 10.0.0.7:5672
management.tcp.ip = 127.0.0.1
log.file = false
log.console = true`;

const pika = (code: string, login = "'web', 'secret'") => `/usr/bin/python3 -u - <<'END'
import os, pika
try:
  connection = pika.BlockingConnection(pika.ConnectionParameters('rabbitmq', credentials=pika.PlainCredentials(${login}), heartbeat=0))
  channel = connection.channel()
  queue = channel.queue_declare('', exclusive=True).method.queue
  def echo(text):
    channel.basic_publish('', queue, text)
    return next(channel.consume(queue, auto_ack=True))[2].decode()
  ${code}
except pika.exceptions.AMQPError as error: exit(repr(error))
END`;

const rabbitmq = (): ServerUnderTest => ({
  service: "rabbitmq",
  agents: ["WEIR_JOIN=$TOKEN weir agent --config rabbitmq.yaml"],
  client: documentedCommands("client", "rabbitmq"),
  install:
    appendToFileScript("rabbitmq.yaml", documentedCommands("settings", "rabbitmq")) +
    appendToFileScript("rabbitmq.conf", RABBITMQ_SETTINGS) +
    appendToFileScript("plugins", "[rabbitmq_management]."),
  servers: [
    // Erlang would otherwise start this daemon itself, and leave it running.
    "epmd",
    // The management plugin has a single listener. Direct clients reach it through a relay.
    `node -e "net.createServer((a) => stream.pipeline(a, net.connect({ host: '127.0.0.1', port: 15672 }), a, () => {})).listen(15672, '10.0.0.7')"`,
    "env RABBITMQ_CONFIG_FILE=$HOME/rabbitmq.conf RABBITMQ_ENABLED_PLUGINS_FILE=$HOME/plugins RABBITMQ_MNESIA_BASE=$HOME/rabbitmq-data RABBITMQ_LOG_BASE=$HOME /usr/lib/rabbitmq/bin/rabbitmq-server",
  ],
  initialise: `put() { curl -sf -u guest:guest -X PUT --json "$2" http://127.0.0.1:15672/api/$1; }
    put users/web '{"password": "secret", "tags": "administrator"}'; put permissions/%2F/web '{"configure": ".*", "write": ".*", "read": ".*"}'
    curl -sf -u web:secret -X DELETE http://127.0.0.1:15672/api/users/guest`,
  prelude: "",
  isUp: tcpConnectCheckScript("rabbitmq", 5672),
  query: pika("print(echo('42'))"),
  hold: pika(
    "print(sum(connection.sleep(int(os.environ['GAP']) if i else 0) or int(echo('1')) for i in range(int(os.environ['COUNT']))))",
  ),
  interrupted: [pika("print('connected'); connection.sleep(300)"), /CONNECTION_FORCED/],
  scenarios: {
    "a wrong password": [pika("print(echo('in'))", "'web', 'wrong'"), /ACCESS_REFUSED/],
    "the local guest account": [pika("print(echo('in'))", "'guest', 'guest'"), /ACCESS_REFUSED/],
    "publish and subscribe": [
      pika("print(sum(len(echo('x' * 100000)) for i in range(100)))"),
      /^10000000/,
    ],
    "the management port": [
      "curl -s -u web:secret http://rabbitmq:15672/api/permissions/%2F/web",
      /"configure"/,
    ],
    "the guest account at the management port": [
      "curl -s -u guest:guest http://rabbitmq:15672/api/whoami",
      /not_authori[sz]ed/i,
    ],
  },
});

/** @param setUp JavaScript that defines `echo(text)` */
const nodeClient = (setUp: string, code: string) => `node - <<'END'
(async () => { ${setUp}; ${code} })().then(() => process.exit(), (error) => { console.log(error.message); process.exit(1); });
END`;

const HOLD = `let count = Number(await echo("1"));
  while (count < process.env.COUNT) count += Number(await require("timers/promises").setTimeout(process.env.GAP * 1000, "1").then(echo));
  console.log(count)`;

const MANY =
  'console.log((await Promise.all(Array.from({ length: 100 }, () => echo("x".repeat(100000))))).join("").length)';

const natsClient = (code: string, pass = "secret") =>
  nodeClient(
    `const client = await require("${repositoryFile("node_modules/nats")}").connect({ servers: "nats:4222", user: "web", pass: "${pass}", reconnect: false, resolve: false });
  client.subscribe("echo" + process.pid, { callback: (_, message) => message.respond(message.data) });
  const echo = async (text) => (await client.request("echo" + process.pid, text, { timeout: 60000 })).string()`,
    code,
  );

const nats = (): ServerUnderTest => ({
  ...documentedAgentSetup("nats"),
  install: "",
  // A NATS server listens on one address only, so direct and mesh clients get separate servers.
  servers: ["127.0.0.1", "10.0.0.7"].map(
    (ip) => `${findNatsServer()} --addr ${ip} --user web --pass secret`,
  ),
  prelude: "",
  isUp: tcpConnectCheckScript("nats", 4222),
  query: natsClient('console.log(await echo("42"))'),
  hold: natsClient(HOLD),
  interrupted: [
    natsClient(
      'console.log(await echo("connected")); console.log("closed", (await client.closed())?.code)',
    ),
    /closed/,
  ],
  scenarios: {
    "a wrong password": [natsClient("", "wrong"), /Authorization Violation/],
    "publish and subscribe": [natsClient(MANY), /^10000000/],
  },
});

const CHAT = `
const io = new (require("socket.io").Server)();
io.use((socket, next) => next(socket.handshake.auth.password === "secret" ? undefined : new Error("wrong password")));
io.on("connection", (socket) => socket.on("echo", (text, answer) => answer(text)).on("say", (topic) => io.emit(topic, "news")));
io.attach(require("http").createServer().listen(3000, process.argv[2]));`;

const chatClient = (code: string, options = "") =>
  nodeClient(
    `const socket = require("socket.io-client")("http://chat:3000", { reconnection: false, auth: { password: "secret" }, ${options} });
  const upgraded = new Promise((resolve) => socket.io.engine.once("upgrade", ({ name }) => resolve(name)));
  const next = (event) => new Promise((resolve) => socket.once(event, resolve));
  await new Promise((resolve, reject) => socket.on("connect", resolve).on("connect_error", reject));
  const echo = (text) => socket.timeout(60000).emitWithAck("echo", text)`,
    code,
  );

const socketIo = (): ServerUnderTest => ({
  service: "chat",
  agents: ["WEIR_JOIN=$TOKEN weir agent --service chat --port 3000"],
  client: "--upstream chat:3000",
  install: appendToFileScript("chat.cjs", CHAT),
  servers: ["127.0.0.1", "10.0.0.7"].map((ip) => `node chat.cjs ${ip}`),
  prelude: "",
  // An HTTP service's port stays open and returns 503 while the server is down, so readiness is checked with a real
  // client.
  isUp: chatClient(""),
  query: chatClient('console.log(await echo("42"))'),
  hold: chatClient(HOLD),
  interrupted: [
    chatClient(
      'await upgraded; console.log(await echo("connected")); console.log(await next("disconnect"))',
    ),
    /transport close/,
  ],
  scenarios: {
    "a wrong password": [chatClient("", 'auth: { password: "wrong" }'), /wrong password/],
    "the upgrade to a WebSocket": [
      chatClient(`console.log(await upgraded); ${MANY}`),
      /^websocket\n10000000/,
    ],
    "publish and subscribe": [
      chatClient('socket.emit("say", socket.id); console.log(await next(socket.id))'),
      /^news/,
    ],
  },
});

export const brokersUnderTest = (): ServerUnderTest[] => [rabbitmq(), nats(), socketIo()];
