import type { ServerWritableStream } from "@grpc/grpc-js";
import {
  type HealthCheckRequest,
  type HealthCheckResponse,
  type HealthListResponse,
  type HealthServer,
  HealthService,
  HealthCheckResponse_ServingStatus as ServingStatus,
} from "../../../gen/grpc/health/v1/health.ts";
import { MeshError } from "../../core/mesh-error.ts";
import { quoteUntrusted } from "../../core/text.ts";
import { toServiceError } from "../status.ts";
import { unaryHandler } from "./handler.ts";
import type { GrpcService } from "./server.ts";

/** The limit on gRPC health Watch streams. Only probes use them, so a higher number means that a client leaks them. */
const MAX_WATCHERS = 1_000;

/** Names that a client may ask about; `""` is the server as a whole. */
const NAMES: ReadonlySet<string> = new Set([
  "",
  "weir.v1.RegistryService",
  "weir.v1.DiscoveryService",
  "weir.v1.AdminService",
  "weir.v1.PolicyService",
]);

type WatchCall = ServerWritableStream<HealthCheckRequest, HealthCheckResponse>;

/** The serving status for `grpc.health.v1.Health`, shared by all services. Source: grpc/grpc, doc/health-checking.md. */
export class HealthRegistry {
  #isServing = true;
  /** The open watch calls, each with whether its service name is known. Only known names receive changes. */
  readonly #watchers = new Map<WatchCall, boolean>();

  /** @param isServing false while the server drains */
  set(isServing: boolean): void {
    if (isServing === this.#isServing) return;
    this.#isServing = isServing;
    for (const [call, isKnown] of this.#watchers) {
      // Ends a health watch whose client does not read, because its updates would accumulate forever.
      if (isKnown && !call.write(this.#response())) this.#end(call);
    }
  }

  /** Ends the watches: a stream that never ends would keep the server from stopping. */
  end(): void {
    for (const call of this.#watchers.keys()) this.#end(call);
  }

  #end(call: WatchCall): void {
    this.#watchers.delete(call);
    call.end();
  }

  service(): GrpcService {
    const handlers: HealthServer = {
      check: unaryHandler(({ service }) => {
        if (!NAMES.has(service)) throw unknownService(service);
        return this.#response();
      }),
      list: unaryHandler((): HealthListResponse => {
        return { statuses: new Map([...NAMES].map((name) => [name, this.#response()])) };
      }),
      watch: (call) => this.#watch(call),
    };
    return { definition: HealthService, handlers };
  }

  #response(): HealthCheckResponse {
    return { status: this.#isServing ? ServingStatus.SERVING : ServingStatus.NOT_SERVING };
  }

  /** A watch of an unknown name stays open with SERVICE_UNKNOWN, as the specification requires. */
  #watch(call: WatchCall): void {
    if (this.#watchers.size >= MAX_WATCHERS) {
      call.emit("error", toServiceError(tooManyWatchers()));
      return;
    }
    const isKnown = NAMES.has(call.request.service);
    this.#watchers.set(call, isKnown);
    call.once("cancelled", () => this.#watchers.delete(call));
    call.write(isKnown ? this.#response() : { status: ServingStatus.SERVICE_UNKNOWN });
  }
}

function unknownService(service: string): MeshError {
  const names = [...NAMES].filter((name) => name !== "").join(", ");
  return new MeshError(
    "SERVICE_NOT_FOUND",
    `${quoteUntrusted(service)} has no health status; ask for ${names}, or leave the name empty to check the server`,
  );
}

function tooManyWatchers(): MeshError {
  const quota = { subject: "health-watches", description: `${MAX_WATCHERS} a server` };
  const message = `${MAX_WATCHERS} clients watch this server's health already; use Check instead`;
  return new MeshError("LIMIT_REACHED", message, { quota, retryAfterMs: 10_000 });
}
