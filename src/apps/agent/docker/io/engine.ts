import { once, setMaxListeners } from "node:events";
import { stat } from "node:fs/promises";
import type { IncomingMessage } from "node:http";
import type { z } from "zod";
import { errorMessage, MeshError } from "../../../../shared/core/mesh-error.ts";
import { parseJsonOrUndefined } from "../../../../shared/core/parse-json.ts";
import { type HttpResponse, sendHttpRequest } from "../../../../shared/http/http-request.ts";
import { request } from "../../../../shared/http/node-http.ts";
import type { Container, ContainerImage, ListedContainer } from "../core/container.ts";
import { BRIDGE_NAME, type BridgeSubnet, NETWORK_NAME } from "../core/subnet.ts";
import {
  type ContainerSetup,
  containerListSchema,
  containerSchema,
  type EngineEvent,
  eventSchema,
  imageSchema,
  type NetworkKind,
  networkOwner,
  networkSchema,
  setupSchema,
  toContainer,
  toListedContainer,
  toNetworkKind,
  volumeSchema,
} from "./engine-responses.ts";

/** The minor versions of API 1 whose specification covers the agent's calls. Docker 20.10 introduced 1.41. */
const VERSIONS = { oldest: 41, newest: 56 };

/** Docker answers an inspection only after a pending start, which takes seconds on a busy host. */
const TIMEOUT_MS = 20_000;

/** Enough for a list of about 10,000 containers. */
const MAX_BODY_BYTES = 32 * 2 ** 20;

/** The filter omits the three `exec` events that each run of a health check causes. */
const EVENT_FILTERS = JSON.stringify({
  type: ["container", "network"],
  event: [
    "create",
    "start",
    "kill",
    "oom",
    "die",
    "destroy",
    "pause",
    "unpause",
    "rename",
    "health_status",
    "connect",
    "disconnect",
  ],
});

const BRIDGE_OPTIONS = {
  "com.docker.network.bridge.name": BRIDGE_NAME,
  "com.docker.network.bridge.enable_icc": "false",
};

export interface ImageCache {
  keys(): Iterable<string>;
  get(id: string): ContainerImage | undefined;
  set(id: string, image: ContainerImage): void;
  delete(id: string): void;
}

/** A client of the Docker Engine API. Its methods reject with a MeshError that names the cause. */
export class DockerEngine {
  readonly #socketPath: string;
  readonly #closed = new AbortController();
  #images: ImageCache = new Map();
  /** The containers' other networks, by id. */
  readonly #networks = new Map<string, NetworkKind>();
  #prefix = "";
  #isPodman = false;

  constructor(socketPath: string) {
    this.#socketPath = socketPath;
    setMaxListeners(0, this.#closed.signal);
  }

  /** Replaces the in-memory cache. Call it before the first inspection. */
  useImageCache(images: ImageCache): void {
    this.#images = images;
  }

  /** Selects the newest API version that both sides know. Call it at each reconnection, because Docker may have been upgraded. */
  async negotiate(): Promise<void> {
    const { headers } = await this.#send("GET", "/_ping");
    this.#isPodman = "libpod-api-version" in headers;
    const version = String(headers["api-version"] ?? "unknown");
    const minor = Number(/^1\.(\d+)$/.exec(version)?.[1] ?? 0);
    if (minor < VERSIONS.oldest)
      throw new MeshError(
        "INVALID_ARGUMENT",
        `the engine at ${this.#socketPath} has API version ${version}; --docker needs 1.${VERSIONS.oldest} (Docker 20.10) or newer`,
      );
    this.#prefix = `/v1.${Math.min(minor, VERSIONS.newest)}`;
  }

  /** Creates the bridge network, or verifies the existing network. */
  async ensureNetwork({ cidr, containerRange, gateway }: BridgeSubnet): Promise<void> {
    const ranges = { Subnet: cidr, IPRange: containerRange, Gateway: gateway };
    const network = await this.#read(`/networks/${NETWORK_NAME}`, networkSchema);
    if (network === undefined) {
      const wanted = {
        Name: NETWORK_NAME,
        Driver: "bridge",
        EnableIPv6: false,
        IPAM: { Config: [ranges] },
        Options: BRIDGE_OPTIONS,
      };
      await this.#send("POST", `${this.#prefix}/networks/create`, [], JSON.stringify(wanted));
      return;
    }
    const actual: Readonly<Record<string, string | undefined>> = {
      ...network.IPAM.Config?.[0],
      ...network.Options,
    };
    for (const [name, value] of Object.entries({ ...ranges, ...BRIDGE_OPTIONS }))
      if (actual[name] !== value)
        throw new MeshError(
          "INVALID_ARGUMENT",
          this.#isPodman
            ? `the engine at ${this.#socketPath} is Podman, which cannot isolate the containers of a network; --docker needs Docker Engine`
            : `the Docker network ${NETWORK_NAME} has ${name} ${actual[name] ?? "unset"}, but the agent needs ${value}; change --docker, or run: docker network rm ${NETWORK_NAME}`,
        );
  }

  async hasNetwork(): Promise<boolean> {
    return (await this.#read(`/networks/${NETWORK_NAME}`, networkSchema)) !== undefined;
  }

  /** Returns the state of every container by id, and forgets the images that no container uses. */
  async list(): Promise<Map<string, ListedContainer>> {
    const unused = new Set(this.#images.keys());
    const listed = await this.#read("/containers/json?all=true", containerListSchema, []);
    for (const { ImageID } of listed ?? []) unused.delete(ImageID);
    for (const id of unused) this.#images.delete(id);
    this.#networks.clear();
    return new Map(listed?.map((one) => [one.Id, toListedContainer(one)]));
  }

  /** @returns `undefined` if the container no longer exists */
  async inspect(id: string): Promise<Container | undefined> {
    const found = await this.#read(`/containers/${id}/json`, containerSchema);
    if (found === undefined) return undefined;
    const image = this.#images.get(found.Image) ?? (await this.#readImage(found.Image));
    const ownerId = networkOwner(found.HostConfig.NetworkMode);
    const owner =
      ownerId === undefined
        ? undefined
        : await this.#read(`/containers/${encodeURIComponent(ownerId)}/json`, containerSchema);
    return toContainer(found, image, owner, await this.#readNetworks(found));
  }

  /** Sends a signal, unless the container is gone (404) or has exited (409). */
  async signal(id: string, signal: number): Promise<void> {
    await this.#send("POST", `${this.#prefix}/containers/${id}/kill?signal=${signal}`, [404, 409]);
  }

  /** @returns `undefined` if no container has this name or id */
  readSetup(name: string): Promise<ContainerSetup | undefined> {
    return this.#read(`/containers/${name}/json`, setupSchema);
  }

  /** @returns the host's path of a container's file; `undefined` if the file is there only while the container runs */
  async findOnHost(id: string, path: string): Promise<string | undefined> {
    const [mount] = ((await this.readSetup(id))?.Mounts ?? [])
      .filter(({ Destination }) => path.startsWith(`${Destination}/`))
      .sort((a, b) => b.Destination.length - a.Destination.length);
    if (mount === undefined) return undefined;
    const volume = mount.Name
      ? await this.#read(`/volumes/${mount.Name}`, volumeSchema)
      : undefined;
    // Docker mounts a volume with a device only for its containers.
    const isPlain = volume?.Driver === "local" && !("device" in volume.Options);
    return mount.Type === "bind" || isPlain
      ? mount.Source + path.slice(mount.Destination.length)
      : undefined;
  }

  async create(name: string, settings: object): Promise<void> {
    const path = `${this.#prefix}/containers/create?name=${name}`;
    await this.#send("POST", path, [], JSON.stringify(settings));
  }

  /** Starts a container, unless it is running (304). */
  async start(name: string): Promise<void> {
    await this.#send("POST", `${this.#prefix}/containers/${name}/start`, [304]);
  }

  /** Kills and removes a container with its anonymous volumes, unless it is gone (404). */
  async remove(id: string): Promise<void> {
    await this.#send("DELETE", `${this.#prefix}/containers/${id}?force=true&v=true`, [404]);
  }

  /** Streams the events since a wall-clock time, until `signal` aborts or Docker ends the stream. */
  async *events(sinceMs: number, signal: AbortSignal): AsyncGenerator<EngineEvent> {
    const query = new URLSearchParams({
      since: String(Math.floor(sinceMs / 1_000)),
      filters: EVENT_FILTERS,
    });
    const call = request({
      socketPath: this.#socketPath,
      path: `${this.#prefix}/events?${query}`,
      agent: false,
      signal,
    });
    // After the response headers, the response stream reports errors too.
    call.on("error", () => undefined).end();
    const [response] = (await once(call, "response")) as [IncomingMessage];
    if (response.statusCode !== 200)
      throw this.#error(`GET /events answered ${response.statusCode}`);
    let rest = "";
    for await (const chunk of response.setEncoding("utf8")) {
      const lines = `${rest}${chunk}`.split("\n");
      rest = lines.pop() ?? "";
      if (rest.length > MAX_BODY_BYTES) throw this.#error("an event is too large");
      for (const line of lines)
        if (line.trim() !== "") yield this.#parse("/events", line, eventSchema);
    }
  }

  /** Cancels the pending requests. */
  close(): void {
    this.#closed.abort();
  }

  /** A network that cannot be read does not keep the container out of the mesh. The next inspection tries again. */
  async #readNetworks({
    NetworkSettings,
  }: z.infer<typeof containerSchema>): Promise<Map<string, NetworkKind>> {
    const { [NETWORK_NAME]: mesh, ...others } = NetworkSettings.Networks ?? {};
    const kinds = new Map<string, NetworkKind>();
    for (const [name, endpoint] of mesh ? Object.entries(others) : []) {
      // Before its first start, a container knows its networks only by name, and a name can pass to another network.
      const id = endpoint?.NetworkID ?? "";
      const path = `/networks/${id || encodeURIComponent(name)}`;
      const kind =
        this.#networks.get(id) ??
        (await this.#read(path, networkSchema).then(toNetworkKind, () => undefined));
      if (kind === undefined) continue;
      if (id !== "") this.#networks.set(id, kind);
      kinds.set(name, kind);
    }
    return kinds;
  }

  async #readImage(id: string): Promise<ContainerImage | undefined> {
    const image = await this.#read(`/images/${id}/json`, imageSchema);
    if (image !== undefined) this.#images.set(id, image);
    return image;
  }

  async #read<Body>(
    path: string,
    schema: z.ZodType<Body>,
    tolerated: readonly number[] = [404],
  ): Promise<Body | undefined> {
    const { status, body } = await this.#send("GET", `${this.#prefix}${path}`, tolerated);
    return tolerated.includes(status) ? undefined : this.#parse(path, body.toString(), schema);
  }

  #parse<Body>(path: string, text: string, schema: z.ZodType<Body>): Body {
    const { success, data, error } = schema.safeParse(parseJsonOrUndefined(text));
    if (success) return data;
    throw this.#error(
      `the response to ${path} has an unexpected ${error.issues[0]?.path.join(".") || "format"}`,
    );
  }

  async #send(
    method: string,
    path: string,
    tolerated: readonly number[] = [],
    body?: string,
  ): Promise<HttpResponse> {
    const response = await sendHttpRequest(`http://docker${path}`, {
      method,
      body,
      headers: body === undefined ? {} : { "content-type": "application/json" },
      socketPath: this.#socketPath,
      timeoutMs: TIMEOUT_MS,
      maxBodyBytes: MAX_BODY_BYTES,
      signal: this.#closed.signal,
    }).catch(async (error: unknown) => {
      // A mounted file outlives its name, and then has no links.
      const advice =
        (await stat(this.#socketPath).catch(() => undefined))?.nlink === 0
          ? "Docker has removed the socket that is mounted into the agent's container; mount the socket's folder instead, and recreate the container"
          : "Check that Docker runs, and that the agent may open its socket";
      throw this.#error(`${errorMessage(error)}. ${advice}`);
    });
    if (response.status < 300 || tolerated.includes(response.status)) return response;
    const { message = "no reason given" } = Object(parseJsonOrUndefined(response.body.toString()));
    throw this.#error(`${method} ${path} answered ${response.status}: ${message}`);
  }

  #error(why: string): MeshError {
    return new MeshError("UNREACHABLE", `cannot use Docker at ${this.#socketPath}: ${why}`);
  }
}
