/** Queries a running mesh for all machine-readable output. Add an entry here for each new command or page. */
import type { SampleMesh, SampleMeshPort } from "./sample-mesh.ts";
import { sourceLiterals } from "./source-literals.ts";

export interface OutputProbe {
  /** The prefix of each of the probe's snapshot lines, followed by ` | `. */
  readonly name: string;
  readonly snapshot: "json" | "metrics";
  /** Safe to call repeatedly. @throws Error with the output, if it is not of the expected kind */
  read(mesh: SampleMesh): Promise<Iterable<string>>;
}

/** Omits `/findings`, which contacts the machine's default ports. `weir check` prints the same findings. */
const SERVER_PAGES = [
  ...["/version", "/status", "/services", "/members", "/agents", "/events", "/alarms"],
  ...[
    "/traffic",
    "/traffic?configured",
    "/search?q=orders",
    "/trends",
    "/gateways",
    "/reported",
    "/regions",
    "/imports",
    "/prometheus/targets",
  ],
  ...["/instances", "/endpoints", "/traffic", "/policy", "/routes", "/rules"].map(
    (path) => `${path}?service=orders`,
  ),
];

const AGENT_PAGES = [
  ...["/version", "/config", "/instances", "/endpoints", "/traffic", "/resources"],
  "/explain?service=default/orders",
  "/tap?service=default/orders&after=0",
];

const SPARE = "register spare SERVICE --id spare-1 --lease 5m --once";
const DESKS = "apply -f desks.yaml --wait";
const ROLLOUT = "rollout start orders --to version=next";
const CARTS = "policy apply -f carts.yaml";

/**
 * The commands whose output is recorded. In each row, commands before the last are setup. Capitalized words stand for
 * mesh addresses, except `NEW`, which is a new folder.
 */
const COMMANDS: readonly (readonly string[])[] = [
  ["version"],
  ["config server"],
  ["services"],
  ["endpoints orders"],
  ["explain orders"],
  ["explain orders --agent AGENT"],
  ["stat"],
  ["stat orders"],
  ["top --once"],
  ["top --once --agent AGENT"],
  ["agents"],
  ["agents --all-replicas"],
  ["members"],
  ["regions"],
  ["health"],
  ["health --agent AGENT"],
  ["check --agent AGENT --admin ADMIN --nats-monitor MONITOR"],
  ["migrate consul --from http://CONSUL"],
  ["drain orders orders-2"],
  ["undrain orders orders-2"],
  ["weight orders orders-2 100"],
  ["maintenance start 192.0.2.1 --allow-empty"],
  ["maintenance list"],
  ["maintenance end 192.0.2.1"],
  [SPARE],
  [SPARE, "evict spare spare-1"],
  [CARTS],
  ["policy get orders"],
  ["policy list"],
  ["policy history orders"],
  ["policy rollback orders 1 --dry-run"],
  ["policy import one/policies-last-good --dry-run"],
  [CARTS, "policy delete carts"],
  [DESKS],
  ["get"],
  ["get policy orders"],
  ["get policy orders --history"],
  ["rollback policy orders 1 --dry-run"],
  [DESKS, "delete policy desks"],
  ["delete policy desks", "diff -f desks.yaml"],
  ["explain orders --path /7"],
  [ROLLOUT, "rollout abort orders"],
  [ROLLOUT, "rollout abort orders", "rollout status"],
  ["backup NEW"],
];

/** Commands that print a document per line until they are stopped. */
const STREAMS = ["watch orders", "tap orders", "tap orders --agent AGENT"];

const CHANGES: readonly (readonly [string, object])[] = [
  ["/drain", { service: "orders", instance: "orders-2" }],
  ["/undrain", { service: "orders", instance: "orders-2" }],
  ["/weight", { service: "orders", instance: "orders-2", weight: null }],
  ["/policy", { service: "tills", balancing: "random" }],
];

/** Matches the fields whose values are recorded as well as their types, because programs compare these values. */
const ENUMERATED = /\.(apiVersion|outcome|protocol|role|type)$/;

/** Lists each field path in a JSON document, with the field's type. */
function* shapeOf(value: unknown, path = ""): Generator<string> {
  if (path !== "") yield path;
  if (Array.isArray(value)) for (const item of value) yield* shapeOf(item, `${path}[]`);
  else if (typeof value !== "object")
    yield `${path}: ${ENUMERATED.test(path) ? JSON.stringify(value) : typeof value}`;
  else
    for (const [key, field] of Object.entries(value ?? {})) yield* shapeOf(field, `${path}.${key}`);
}

function start(mesh: SampleMesh, command: string) {
  const line = command
    .replace(/\bNEW\b/, crypto.randomUUID())
    .replace(/[A-Z]{5,}/g, (word) => mesh.at[word.toLowerCase() as SampleMeshPort]);
  return mesh.weir([...line.split(" "), "-o", "json"]);
}

function commandProbe(commands: readonly string[]): OutputProbe {
  return {
    name: `weir ${commands.at(-1)}`,
    snapshot: "json",
    async read(mesh) {
      let output = { stdout: "", stderr: "" };
      for (const command of commands) {
        const process = start(mesh, command);
        await process.exited;
        output = process;
      }
      if (output.stdout === "") throw new Error(output.stderr);
      return shapeOf(JSON.parse(output.stdout));
    },
  };
}

function streamProbe(command: string): OutputProbe {
  return {
    name: `weir ${command}`,
    snapshot: "json",
    async read(mesh) {
      const process = start(mesh, command);
      const [line] = await process
        .line(/^\{"apiVersion".*\n/m)
        .finally(() => process.end("SIGKILL"));
      return shapeOf(JSON.parse(line));
    },
  };
}

async function page(address: string, path: string, change?: object): Promise<string> {
  const post = {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(change),
  };
  const response = await fetch(`http://${address}${path}`, change && post);
  const text = await response.text();
  if (!response.ok) throw new Error(`${response.status} ${text}`);
  return text;
}

function pageProbe(port: "admin" | "agent", path: string, change?: object): OutputProbe {
  return {
    name: `${port === "admin" ? "server" : "agent"} ${change ? "POST" : "GET"} ${path}`,
    snapshot: "json",
    read: async (mesh) => shapeOf(JSON.parse(await page(mesh.at[port], path, change))),
  };
}

/** Each family with its type, label names and bucket bounds. */
function* familiesOf(text: string): Generator<string> {
  for (const [, name, type] of text.matchAll(/^# TYPE (\S+) (\S+)$/gm)) yield `${name}: ${type}`;
  for (const [, name, labels = ""] of text.matchAll(/^(\w+)\{(.*)\} /gm)) {
    for (const [pair, label] of labels.matchAll(/(\w+)="(?:[^"\\]|\\.)*"/g))
      yield `${name}{${label === "le" ? pair : label}}`;
  }
}

export const OUTPUT_PROBES: readonly OutputProbe[] = [
  ...COMMANDS.map(commandProbe),
  ...STREAMS.map(streamProbe),
  ...CHANGES.map(([path, change]) => pageProbe("admin", path, change)),
  ...SERVER_PAGES.map((path) => pageProbe("admin", path)),
  ...AGENT_PAGES.map((path) => pageProbe("agent", path)),
  {
    name: "server",
    snapshot: "metrics",
    read: async ({ at }) => familiesOf(await page(at.admin, "/metrics")),
  },
  {
    name: "agent",
    snapshot: "metrics",
    read: async ({ at }) => familiesOf(await page(at.agent, "/metrics")),
  },
  // `weir_docker` and `weir_ports_docker` are tables of nftables.
  {
    name: "source",
    snapshot: "metrics",
    read: async () => sourceLiterals(/weir_(?!(?:ports_)?docker")[a-z0-9_]+/),
  },
];

export async function readProbeLines(probe: OutputProbe, mesh: SampleMesh): Promise<string[]> {
  return Array.from(await probe.read(mesh), (line) => `${probe.name} | ${line}`);
}
