import { errorMessage } from "../../../../shared/core/mesh-error.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import type {
  ExternalRegistry,
  StoreFolder,
  StoreListener,
  StoreSession,
} from "../../entry-store.ts";
import { encodeBoolean, encodeInt, encodeString } from "./jute.ts";
import {
  BAD_VERSION,
  NO_NODE,
  NODE_EXISTS,
  ZookeeperConnection,
  ZookeeperError,
} from "./zookeeper-connection.ts";

/** ZooKeeper's operation codes. Source: ZooDefs.OpCode. */
const CREATE = 1;
const DELETE = 2;
const GET_DATA = 4;
const SET_DATA = 5;
const GET_CHILDREN = 8;

const ANY_VERSION = -1;

/** An ACL that allows everything, the default of Curator and Finagle. Source: ZooDefs.Ids.OPEN_ACL_UNSAFE. */
const OPEN = Buffer.concat([
  encodeInt(1),
  encodeInt(31),
  encodeString("world"),
  encodeString("anyone"),
]);

/** Nodes are persistent, because ephemeral entries would all vanish at once if the mirror died. */
const PERSISTENT = encodeInt(0);

/** The offset of `version` in a node's Stat, after four 8-byte numbers. Source: zookeeper.jute, Stat. */
const BEFORE_VERSION = 32;

interface WatchedFolder {
  readonly folder: StoreFolder;
  readonly entries: Map<string, string>;
  hasNews: boolean;
  isReading: boolean;
}

/** Requires ZooKeeper 3.8 or newer. @param servers `host:port` of each server; each new session uses the next one */
export function zookeeperStore(servers: readonly string[], clock: Clock): ExternalRegistry {
  let sessions = 0;
  return {
    open(folders, listener) {
      const server = servers[sessions++ % servers.length] ?? "";
      return new ZookeeperSession(server, clock, folders, listener);
    },
  };
}

class ZookeeperSession implements StoreSession {
  readonly #connection: ZookeeperConnection;
  readonly #listener: StoreListener;
  readonly #folders: readonly WatchedFolder[];
  /** The version of each node's content, by path. */
  readonly #versions = new Map<string, number>();
  #isOver = false;

  constructor(
    server: string,
    clock: Clock,
    folders: readonly StoreFolder[],
    listener: StoreListener,
  ) {
    this.#listener = listener;
    this.#folders = folders.map((folder) => {
      return { folder, entries: new Map(), hasNews: false, isReading: false };
    });
    this.#connection = new ZookeeperConnection(server, clock, {
      changed: (path) => this.#changed(path),
      ended: (error) => this.#failed(new Error(`${server}: ${error.message}`)),
    });
    for (const followed of this.#folders) this.#read(followed);
  }

  async put({ path }: StoreFolder, name: string, value: string): Promise<void> {
    const node = encodeString(`${path}/${name}`);
    if (
      await this.#isNew(this.#connection.call(CREATE, node, encodeString(value), OPEN, PERSISTENT))
    )
      return;
    await this.#connection.call(SET_DATA, node, encodeString(value), encodeInt(ANY_VERSION));
  }

  async remove({ path }: StoreFolder, name: string): Promise<void> {
    const node = `${path}/${name}`;
    const version = encodeInt(this.#versions.get(node) ?? ANY_VERSION);
    await ignoreZookeeperErrors(
      [NO_NODE, BAD_VERSION],
      this.#connection.call(DELETE, encodeString(node), version),
    );
  }

  close(): void {
    this.#isOver = true;
    this.#connection.close();
  }

  async #isNew(created: Promise<unknown>): Promise<boolean> {
    return (await ignoreZookeeperErrors([NODE_EXISTS], created)) !== undefined;
  }

  #changed(path: string): void {
    for (const followed of this.#folders) {
      const { folder, entries } = followed;
      const isEntry = path.startsWith(`${folder.path}/`);
      if (isEntry) entries.delete(path.slice(folder.path.length + 1));
      if (isEntry || path === folder.path) this.#read(followed);
    }
  }

  #read(followed: WatchedFolder): void {
    followed.hasNews = true;
    if (followed.isReading) return;
    followed.isReading = true;
    this.#readAll(followed).catch((error: unknown) => this.#failed(error));
  }

  async #readAll(followed: WatchedFolder): Promise<void> {
    const { folder, entries } = followed;
    while (followed.hasNews) {
      followed.hasNews = false;
      const names = new Set(await this.#children(folder.path));
      for (const name of entries.keys()) {
        if (names.has(name)) continue;
        entries.delete(name);
        this.#versions.delete(`${folder.path}/${name}`);
      }
      const unread = [...names].filter((name) => !entries.has(name));
      await Promise.all(unread.map((name) => this.#readEntry(followed, name)));
    }
    followed.isReading = false;
    if (!this.#isOver) this.#listener.listed(folder, new Map(entries));
  }

  /** Lists and watches a folder's children. Creates a missing folder, since only existing nodes allow this watch. */
  async #children(path: string): Promise<string[]> {
    const list = () => this.#connection.call(GET_CHILDREN, encodeString(path), encodeBoolean(true));
    const known = await ignoreZookeeperErrors([NO_NODE], list());
    if (known !== undefined) return known.texts();
    const parts = path.split("/").slice(1);
    for (const [i] of parts.entries()) {
      const parent = encodeString(`/${parts.slice(0, i + 1).join("/")}`);
      await this.#isNew(this.#connection.call(CREATE, parent, encodeString(""), OPEN, PERSISTENT));
    }
    return (await list()).texts();
  }

  async #readEntry({ folder, entries }: WatchedFolder, name: string): Promise<void> {
    const node = `${folder.path}/${name}`;
    const answer = await ignoreZookeeperErrors(
      [NO_NODE],
      this.#connection.call(GET_DATA, encodeString(node), encodeBoolean(true)),
    );
    if (answer === undefined) return;
    entries.set(name, answer.text());
    answer.skip(BEFORE_VERSION);
    this.#versions.set(node, answer.int());
  }

  #failed(error: unknown): void {
    if (this.#isOver) return;
    this.close();
    this.#listener.ended(errorMessage(error));
  }
}

/** @returns `undefined` when the server refused the call with one of these codes */
async function ignoreZookeeperErrors<Value>(
  codes: readonly number[],
  answer: Promise<Value>,
): Promise<Value | undefined> {
  try {
    return await answer;
  } catch (error) {
    if (error instanceof ZookeeperError && codes.includes(error.code)) return undefined;
    throw error;
  }
}
