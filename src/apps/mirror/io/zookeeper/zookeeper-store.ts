import { errorMessage } from "../../../../shared/core/mesh-error.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import { pause } from "../../../../shared/timing/pause.ts";
import { repeatEvery } from "../../../../shared/timing/repeat.ts";
import { FORBIDDEN_VALUE } from "../../core/mirrored-service.ts";
import {
  type ExternalRegistry,
  FORBIDDEN_RETRY_MS,
  type StoreFolder,
  type StoreListener,
  type StoreSession,
} from "../../entry-store.ts";
import { encodeBoolean, encodeInt, encodeString, type JuteReader } from "./jute.ts";
import {
  BAD_VERSION,
  NO_AUTH,
  NO_NODE,
  NODE_EXISTS,
  ZookeeperConnection,
  ZookeeperError,
} from "./zookeeper-connection.ts";

/** ZooKeeper's operation codes. Source: ZooDefs.OpCode. */
const CREATE = 1;
const DELETE = 2;
const EXISTS = 3;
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

/**
 * How long an application's node must stay deleted before it counts as removed. Curator deletes and recreates its node
 * after each reconnect, so a leader election could otherwise empty a service in Weir.
 * Source: curator-x-discovery, ServiceDiscoveryImpl.internalRegisterService.
 */
const RECREATE_MS = 300;

interface WatchedFolder {
  readonly folder: StoreFolder;
  readonly entries: Map<string, string>;
  /** The entries whose content the session may not read. They are listed with `FORBIDDEN_VALUE`. */
  readonly forbidden: Set<string>;
  /** The entry names in the last listing. */
  listedNames: readonly string[];
  isRefused: boolean;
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
  readonly #clock: Clock;
  readonly #listener: StoreListener;
  readonly #folders: readonly WatchedFolder[];
  /** The version of each node's content, by path. */
  readonly #versions = new Map<string, number>();
  readonly #cancelRetries: () => void;
  #isOver = false;

  constructor(
    server: string,
    clock: Clock,
    folders: readonly StoreFolder[],
    listener: StoreListener,
  ) {
    this.#clock = clock;
    this.#listener = listener;
    this.#folders = folders.map((folder) => {
      return {
        folder,
        entries: new Map(),
        forbidden: new Set(),
        listedNames: [],
        isRefused: false,
        hasNews: false,
        isReading: false,
      };
    });
    this.#connection = new ZookeeperConnection(server, clock, {
      changed: (path) => this.#changed(path),
      ended: (error) => this.#failed(new Error(`${server}: ${error.message}`)),
    });
    for (const followed of this.#folders) this.#read(followed);
    this.#cancelRetries = repeatEvery(clock, FORBIDDEN_RETRY_MS, () => {
      for (const followed of this.#folders)
        if (followed.isRefused || followed.forbidden.size > 0) this.#read(followed);
    });
  }

  async put({ path }: StoreFolder, name: string, value: string): Promise<void> {
    if (await this.#create(`${path}/${name}`, value)) return;
    const node = encodeString(`${path}/${name}`);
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
    this.#cancelRetries();
    this.#connection.close();
  }

  /** Creates a node and its missing parents. @returns false if the node exists already */
  async #create(path: string, value: string): Promise<boolean> {
    const create = async (): Promise<boolean> => {
      const created = this.#connection.call(
        CREATE,
        encodeString(path),
        encodeString(value),
        OPEN,
        PERSISTENT,
      );
      return (await ignoreZookeeperErrors([NODE_EXISTS], created)) !== undefined;
    };
    const isNew = await ignoreZookeeperErrors([NO_NODE], create());
    if (isNew !== undefined) return isNew;
    const parent = path.slice(0, path.lastIndexOf("/"));
    if (parent !== "") await this.#create(parent, "");
    return create();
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
    this.#readAll(followed).catch((error: unknown) => {
      if (!(error instanceof ZookeeperError) || error.code !== NO_AUTH) return this.#failed(error);
      followed.isReading = false;
      followed.isRefused = true;
      if (!this.#isOver) this.#listener.refused?.(followed.folder, error.message);
    });
  }

  async #readAll(followed: WatchedFolder): Promise<void> {
    const { folder, entries, forbidden } = followed;
    const isMissing = (name: string): boolean =>
      !entries.has(name) && !name.startsWith(folder.mark);
    let hasWaited = false;
    while (followed.hasNews) {
      followed.hasNews = false;
      const names = new Set(await this.#children(folder.path));
      for (const name of entries.keys()) {
        if (names.has(name)) continue;
        entries.delete(name);
        this.#versions.delete(`${folder.path}/${name}`);
      }
      for (const name of forbidden) if (!names.has(name)) forbidden.delete(name);
      const unread = [...names].filter((name) => !entries.has(name) || forbidden.has(name));
      await Promise.all(unread.map((name) => this.#readEntry(followed, name)));
      if (hasWaited || followed.hasNews || !followed.listedNames.some(isMissing)) continue;
      hasWaited = true;
      await pause(this.#clock, RECREATE_MS);
    }
    followed.listedNames = [...entries.keys()];
    followed.isReading = false;
    followed.isRefused = false;
    if (!this.#isOver) this.#listener.listed(folder, new Map(entries));
  }

  /** Lists and watches a folder's children, or watches for the creation of a missing folder. */
  async #children(path: string): Promise<string[]> {
    const known = await this.#watch(GET_CHILDREN, path);
    if (known !== undefined) return known.texts();
    if ((await this.#watch(EXISTS, path)) !== undefined) return this.#children(path);
    this.#listener.warned?.(path, "this path does not exist in ZooKeeper");
    return [];
  }

  /** @returns `undefined` if the node does not exist */
  #watch(operation: number, path: string): Promise<JuteReader | undefined> {
    const answer = this.#connection.call(operation, encodeString(path), encodeBoolean(true));
    return ignoreZookeeperErrors([NO_NODE], answer);
  }

  async #readEntry({ folder, entries, forbidden }: WatchedFolder, name: string): Promise<void> {
    const node = `${folder.path}/${name}`;
    const answer = await this.#watch(GET_DATA, node).catch((error: unknown) => {
      if (!(error instanceof ZookeeperError) || error.code !== NO_AUTH) throw error;
      if (!forbidden.has(name)) this.#listener.warned?.(node, error.message);
      forbidden.add(name);
      entries.set(name, FORBIDDEN_VALUE);
      return undefined;
    });
    if (answer === undefined) return;
    forbidden.delete(name);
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
