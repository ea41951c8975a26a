import type { Dispatcher } from "undici";
import type { ExchangeHandler } from "../../../../proxy/exchange.ts";
import { MeshError } from "../../../../shared/core/mesh-error.ts";
import { type DispatchContext, DispatchExchange } from "./dispatch-exchange.ts";
import { withSingleContentLength } from "./dispatch-headers.ts";
import { isLegacyHandler } from "./host-dispatcher.ts";
import { meshHost } from "./mesh-host.ts";
import { Dispatcher1Wrapper, DispatcherWithApi } from "./undici-parts.ts";

/** Limits the origin cache, in case an application generates unlimited origins. */
const MAX_ORIGINS = 1_000;

export interface MeshDispatcherOptions extends Omit<DispatchContext, "isCut"> {
  readonly handler: ExchangeHandler;
  /** Handles non-mesh hosts, so that an application can pass the mesh dispatcher to `setGlobalDispatcher`. */
  readonly elsewhere: Pick<Dispatcher, "dispatch">;
}

/**
 * Sends requests for `http://SERVICE.weir` and `http://SERVICE.NAMESPACE.weir` through the mesh, and all
 * others to the dispatcher `elsewhere`.
 */
export class MeshDispatcher extends DispatcherWithApi {
  readonly #options: MeshDispatcherOptions;
  readonly #context: DispatchContext;
  /** The mesh host of each cached origin; `""` for an origin outside the mesh. */
  readonly #hosts = new Map<string, string>();
  readonly #older: Dispatcher;
  #isClosed = false;

  constructor(options: MeshDispatcherOptions) {
    super();
    this.#options = options;
    this.#older = new Dispatcher1Wrapper(this);
    this.#context = { pools: options.pools, identity: options.identity, isCut: false };
  }

  override dispatch(
    given: Dispatcher.DispatchOptions,
    handler: Dispatcher.DispatchHandler,
  ): boolean {
    const isLegacy = isLegacyHandler(handler);
    const options = isLegacy ? withSingleContentLength(given) : given;
    const host = this.#hostOf(String(options.origin ?? ""));
    if (host === "") return this.#options.elsewhere.dispatch(options, handler);
    if (isLegacy) return this.#older.dispatch(options, handler);
    const fault = this.#faultOf(options);
    if (fault === undefined) {
      this.#options.handler.handle(new DispatchExchange(this.#context, host, options, handler));
      return true;
    }
    handler.onResponseError?.(NO_CONTROLLER, fault);
    return false;
  }

  /** Rejects new requests to the mesh. Requests in flight continue. */
  refuse(): void {
    this.#isClosed = true;
  }

  /** Aborts open requests and closes all connections. */
  async cut(): Promise<void> {
    this.#context.isCut = true;
    await this.#context.pools.destroy();
  }

  #faultOf({ origin }: Dispatcher.DispatchOptions): MeshError | undefined {
    if (this.#isClosed) {
      return new MeshError(
        "CLOSED",
        `the mesh is closed: ${origin} was requested after close(); connect a new one with Mesh.connect()`,
      );
    }
    if (!String(origin).startsWith("https:")) return undefined;
    return new MeshError(
      "INVALID_ARGUMENT",
      `${origin} cannot be requested: services of the mesh have http:// URLs`,
    );
  }

  #hostOf(origin: string): string {
    const known = this.#hosts.get(origin);
    if (known !== undefined) return known;
    if (this.#hosts.size >= MAX_ORIGINS) this.#hosts.clear();
    const host = meshHost(origin);
    this.#hosts.set(origin, host);
    return host;
  }
}

/** The controller argument for a request that never started. undici passes null in this case too. */
const NO_CONTROLLER = null as unknown as Dispatcher.DispatchController;
