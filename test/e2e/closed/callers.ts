/** The control plane, the rules, and every kind of caller that the manual describes, all on one machine. */
import { join } from "node:path";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import type { RunningProcess } from "../../support/harness/running-process.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { CONTROL_PLANE, type Shell } from "../docker/hosts.ts";
import { curlWay, type Way } from "./site.ts";

export const PATIENCE = { timeoutMs: 120_000, intervalMs: 250 };

const LIBRARY = join(import.meta.dirname, "../external/library-program.ts");

const ISSUER = "https://login.example.com/";

const RULES = `
kind: Access
name: orders
spec: { allow: [{ callers: [web, edge] }] }
---
kind: Route
name: orders
spec:
  guards:
    - matches: [{ path: { prefix: /admin } }]
      jwt: { issuer: "${ISSUER}", audiences: [orders], jwksUri: "http://keys.weir/" }
---
{ kind: Route, name: alias, spec: { rules: [{ backends: [{ service: orders }] }] } }
---
{ kind: Route, name: edge, spec: { rules: [{ backends: [{ service: orders }] }] } }`;

/** The identities, each with its first port. Access admits only `web`. `plain` has not joined the mesh. */
const AGENTS = { web: 21_000, stranger: 22_000, "staging/web": 23_000, plain: 24_000 };
const GATEWAYS = { edge: 25_000, "other-edge": 26_000 };
const LIBRARIES = { web: 27_000, stranger: 27_001 };

export class Callers {
  readonly #shell: Shell;
  #server: RunningProcess | undefined;
  #token = "";

  constructor(shell: Shell) {
    this.#shell = shell;
  }

  async start(): Promise<void> {
    const shell = this.#shell;
    await shell.run("weir init --state-dir server --identity operator");
    await this.startControlPlane();
    await shell.run(`cat >rules.yaml <<'YAML'${RULES}\nYAML\nweir apply -f rules.yaml`);
    await this.#startKeys();
    for (const [name, port] of Object.entries(AGENTS)) await this.#startAgent(name, port);
    for (const [name, port] of Object.entries(GATEWAYS))
      await this.#startProgram(
        name,
        `weir gateway --route edge --http 127.0.0.1:${port} --admin 127.0.0.1:0 --state-dir ${name}`,
      ).line(/is up/, PATIENCE);
    for (const [name, port] of Object.entries(LIBRARIES))
      await this.#startProgram(
        name,
        `env -C "$(mktemp -d -p .)" "${process.execPath}" "${LIBRARY}" ${port} "$WEIR_JOIN"`,
      ).line(/is up/, PATIENCE);
  }

  async startControlPlane(): Promise<void> {
    this.#server = this.#shell.start(
      `unset WEIR_IDENTITY; exec weir server --state-dir server --listen 0.0.0.0:7400 --advertise ${CONTROL_PLANE} --insecure`,
    );
    await this.#server.line(/gRPC API/, PATIENCE);
    await waitUntil("the control plane answers", () => this.#shell.run("weir get"), PATIENCE);
  }

  async killControlPlane(): Promise<void> {
    await this.#server?.end("SIGKILL");
  }

  /** @param inbound the `host:port` that the service's instance has registered */
  ways(inbound: string): Way[] {
    const bearer = `-H "authorization: Bearer ${this.#token}"`;
    const identified = Object.entries(AGENTS).flatMap(([caller, port]) =>
      entriesOf(caller, port, inbound).flatMap(({ name, url, flags }) => {
        const way = (what: string, isPermitted: boolean, path: string, more = ""): Way =>
          curlWay(`${caller}, ${name}${what}`, isPermitted, url + path, `${flags} ${more}`);
        if (caller !== "web") return way("", false, "/");
        return [
          way("", true, "/"),
          way(", guarded path", false, "/admin"),
          way(", guarded path spelled otherwise", false, "/x/../%61dmin"),
          way(", guarded path with a token", true, "/admin", bearer),
          withCondition(way(", forged caller", false, "/", FORGED), "forged"),
          // A client with a service's key could also run a gateway.
          ...(name === OWN_CERTIFICATE
            ? []
            : [withCondition(way(", as if local", false, "/", '-H "x-weir-public: 1"'), "local")]),
        ];
      }),
    );
    return [
      ...identified,
      ...Object.entries(GATEWAYS).flatMap(([name, port]) => {
        const url = `http://127.0.0.1:${port}`;
        return [
          curlWay(`gateway ${name}`, name === "edge", `${url}/`),
          curlWay(`gateway ${name}, guarded path`, false, `${url}/admin`),
          curlWay(`gateway ${name}, with a token`, name === "edge", `${url}/admin`, bearer),
        ];
      }),
      ...Object.entries(LIBRARIES).flatMap(([name, port]) => {
        const [url, host] = [`http://127.0.0.1:${port}`, '-H "host: orders.weir"'];
        return [
          curlWay(`library ${name}`, name === "web", `${url}/`, host),
          curlWay(`library ${name}, guarded path`, false, `${url}/admin`, host),
        ];
      }),
      curlWay("inbound port in plaintext", false, `http://${inbound}/`),
      curlWay("inbound port in plaintext, forged caller", false, `http://${inbound}/`, FORGED),
      curlWay("inbound port in plaintext HTTP/2", false, `http://${inbound}/`, H2C),
      curlWay("inbound port without a certificate", false, `https://${inbound}/`, "-k"),
      curlWay("inbound port as a proxy", false, "http://127.0.0.1:8080/", `${proxy(inbound)} -p`),
    ];
  }

  /** Serves the keys of the tokens' issuer as the service `keys`. */
  async #startKeys(): Promise<void> {
    const { publicKey, privateKey } = await generateKeyPair("ES256");
    this.#token = await new SignJWT({ iss: ISSUER, aud: "orders" })
      .setProtectedHeader({ alg: "ES256" })
      .setExpirationTime("1d")
      .sign(privateKey);
    const keys = JSON.stringify({ keys: [await exportJWK(publicKey)] });
    const server = `http.createServer((_, response) => response.end(process.argv[1])).listen(20000, "127.0.0.1")`;
    this.#shell.start(`exec "${process.execPath}" -e '${server}' '${keys}'`);
    this.#startProgram(
      "keys",
      "weir agent --service keys --port 20000 --state-dir keys --listen 127.0.0.1:0 --admin 127.0.0.1:0",
    );
    await waitUntil(
      "the keys are served",
      () => this.#shell.run("weir endpoints keys --wait 1"),
      PATIENCE,
    );
  }

  async #startAgent(name: string, port: number): Promise<void> {
    const settings = {
      listen: `127.0.0.1:${port}`,
      admin: "127.0.0.1:0",
      stateDir: `agent-${port}`,
      ...(name !== "plain" && { workloadDir: `workload-${port}` }),
      upstream: [`default/orders=127.0.0.1:${port + 1}`],
      tcp: [{ listen: `127.0.0.1:${port + 2}`, service: "default/orders" }],
      routes: [{ pathPrefix: "/shop", service: "default/orders", stripPrefix: true }],
    };
    const command = `weir agent --config-text '${JSON.stringify(settings)}'`;
    await this.#startProgram(name, command).line(/is up/, PATIENCE);
  }

  #startProgram(service: string, command: string): RunningProcess {
    const join =
      service === "plain" ? "" : `export WEIR_JOIN=$(weir token create --service ${service});`;
    const environment = `unset WEIR_IDENTITY WEIR_SERVER; export WEIR_CONTROL_PLANE=${CONTROL_PLANE}`;
    return this.#shell.start(`${join} ${environment}; exec ${command} 2>&1`);
  }
}

export const FORGED = '-H "x-weir-caller: spiffe://weir/operator/root"';

const H2C = "--http2-prior-knowledge";

const OWN_CERTIFICATE = "own certificate";

const WEBSOCKET =
  '-H "connection: upgrade" -H "upgrade: websocket" -H "sec-websocket-version: 13" -H "sec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA=="';

/** The shells bypass proxies by default. */
function proxy(address: string): string {
  return `--noproxy "" -x http://${address}`;
}

/** The names and listeners through which an application can use its agent. */
function entriesOf(
  caller: string,
  port: number,
  inbound: string,
): { name: string; url: string; flags: string }[] {
  const agent = `127.0.0.1:${port}`;
  const [mesh, host] = ["http://orders.default.weir", '-H "host: orders.default.weir"'];
  const folder = `workload-${port}/${caller.includes("/") ? caller : `default/${caller}`}`;
  const identity = `-k --cert ${folder}/svid.pem --key ${folder}/svid-key.pem`;
  return [
    { name: "proxy", url: mesh, flags: proxy(agent) },
    { name: "Host header", url: `http://${agent}`, flags: host },
    { name: "HTTP/2", url: `http://${agent}`, flags: `${host} ${H2C}` },
    { name: "WebSocket", url: `http://${agent}`, flags: `${host} ${WEBSOCKET}` },
    { name: "CONNECT", url: mesh, flags: `${proxy(agent)} -p` },
    { name: "second name", url: "http://alias.default.weir", flags: proxy(agent) },
    { name: "path prefix", url: `http://${agent}/shop`, flags: "" },
    { name: "upstream", url: `http://127.0.0.1:${port + 1}`, flags: "" },
    { name: "tcp listener", url: `http://127.0.0.1:${port + 2}`, flags: "" },
    { name: "tcp listener with HTTP/2", url: `http://127.0.0.1:${port + 2}`, flags: H2C },
    ...(caller === "plain"
      ? []
      : [{ name: OWN_CERTIFICATE, url: `https://${inbound}`, flags: identity }]),
  ];
}

/** The application counts such a request only if the condition holds for it. */
function withCondition(way: Way, only: "local" | "forged"): Way {
  return { ...way, command: (query) => way.command(`${query}&only=${only}`) };
}
