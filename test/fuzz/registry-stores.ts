/** Sends mutated Consul, Eureka and ZooKeeper responses to the mirror's parsers, from fake servers on loopback. */
import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { ENTRY_FORMATS, type EntryFormatName } from "../../src/apps/mirror/core/entry-formats.ts";
import type { ExternalRegistry } from "../../src/apps/mirror/entry-store.ts";
import { consulStore } from "../../src/apps/mirror/io/registries/consul-store.ts";
import { eurekaStore } from "../../src/apps/mirror/io/registries/eureka-store.ts";
import { encodeInt, encodeString } from "../../src/apps/mirror/io/zookeeper/jute.ts";
import { zookeeperStore } from "../../src/apps/mirror/io/zookeeper/zookeeper-store.ts";
import type { Random } from "../../src/shared/core/random.ts";
import { FakeClock } from "../support/determinism/fake-clock.ts";
import { mutatedBytes, mutatedJson, pick } from "./json-mutations.ts";
import {
  SAMPLE_CONSUL_HEALTH,
  SAMPLE_EUREKA_LIST,
  SAMPLE_STORE_ENTRIES,
} from "./registry-messages.ts";

/** Matches the JavaScript engine errors that indicate a bug. A session must not end with such an error. */
const INTERNAL =
  /Cannot (read|convert|destructure)|is not (a function|iterable)|call stack|out of range|outside buffer/;

/** Returns one fuzz case per registry store. A case passes its input to `note`, and rejects only on an internal error. */
export async function registryStoreFuzzCases(random: Random, note: (input: string) => void) {
  let body = "";
  const http = createHttpServer((_request, response) => response.end(body));
  const zookeeper = createServer((socket) => answerAsZookeeper(socket, random, note));
  const access = {
    name: "the fake",
    url: `http://${await listening(http)}`,
    certificates: undefined,
    headers: () => ({}),
  };
  const servers = [await listening(zookeeper)];
  const listed = (
    store: ExternalRegistry,
    format: EntryFormatName,
    message: unknown,
  ): Promise<void> => {
    body = mutatedJson(random, message);
    note(`${format} ${body}`);
    return firstList(store, format);
  };
  const cases = {
    consul_list: () => listed(consulStore(access, new FakeClock()), "consul", SAMPLE_CONSUL_HEALTH),
    eureka_list: () => listed(eurekaStore(access, new FakeClock()), "eureka", SAMPLE_EUREKA_LIST),
    zookeeper: () => firstList(zookeeperStore(servers, new FakeClock()), "curator"),
    async entry() {
      const format = pick(random, Object.keys(SAMPLE_STORE_ENTRIES) as EntryFormatName[]);
      const value = mutatedJson(random, SAMPLE_STORE_ENTRIES[format]);
      note(`${format} ${value}`);
      copy(format, value);
    },
  };
  const stop = (): void => {
    http.close().closeAllConnections();
    zookeeper.close();
  };
  return { cases, stop };
}

function copy(format: EntryFormatName, value: string): void {
  const instance = ENTRY_FORMATS[format].read(value);
  if (instance === undefined) return;
  for (const other of Object.values(ENTRY_FORMATS)) other.write(instance, "a", "orders");
}

async function firstList(store: ExternalRegistry, format: EntryFormatName): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<string | string[]>();
  const session = store.open([{ path: "/orders", mark: "weir" }], {
    listed: (_folder, entries) => resolve([...entries.values()]),
    ended: resolve,
  });
  const result = await promise;
  session.close();
  if (typeof result !== "string") for (const value of result) copy(format, value);
  else if (INTERNAL.test(result)) throw new Error(result);
}

/** Sends a session response, a folder's child list, an event and the child's data, then closes the connection. */
function answerAsZookeeper(socket: Socket, random: Random, note: (input: string) => void): void {
  const header = (xid: number) => [encodeInt(xid), Buffer.alloc(8), encodeInt(0)];
  const data = encodeString(mutatedJson(random, SAMPLE_STORE_ENTRIES.curator));
  const framed = (fields: readonly Buffer[]): Buffer => {
    const valid = Buffer.concat(fields);
    const message = random() < 0.25 ? mutatedBytes(random, valid) : valid;
    const whole = Buffer.concat([encodeInt(message.length), message]);
    return random() < 0.05 ? mutatedBytes(random, whole) : whole;
  };
  const first = [[Buffer.alloc(36)], [...header(1), encodeInt(1), encodeString("a")]];
  const rest = [
    [...header(-1), Buffer.alloc(8), encodeString("/other")],
    [...header(2), data, Buffer.alloc(68)],
  ];
  const [early, late] = [Buffer.concat(first.map(framed)), Buffer.concat(rest.map(framed))];
  note(`zookeeper ${early.toString("hex")} ${late.toString("hex")}`);
  socket
    .on("error", () => undefined)
    .setNoDelay()
    .resume()
    .write(early);
  setTimeout(() => socket.end(late), 1);
}

async function listening(server: Server): Promise<string> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}
