import { randomBytes } from "node:crypto";
import type { WatchService, WatchSession } from "../../discovery/watch-service.ts";
import { simpleModeFromWire } from "../../discovery/wire/endpoint-list.ts";
import { UpdateFilter } from "../../discovery/wire/update-filter.ts";
import type { WatchEndpointsRequest } from "../../gen/weir/v1/discovery.ts";
import { hash64 } from "../../shared/core/hash.ts";
import { withoutPort } from "../../shared/core/host-port.ts";
import { MeshError } from "../../shared/core/mesh-error.ts";
import type { OutgoingStream, StreamListener } from "../../shared/grpc/server/handler.ts";
import type { Principal } from "../../shared/listener/authorizer.ts";
import { localityFromWire } from "../../shared/wire/parts.ts";
import { serviceNameFromWire } from "./lease-keys.ts";
import { WatchWriter } from "./watch-writer.ts";

/** One call of `WatchEndpoints`: an observer's Watch session with a single subscription. */
export class EndpointsStream extends WatchWriter implements StreamListener<WatchEndpointsRequest> {
  /** Clients such as grpcurl do not reconnect, so rebalancing would only interrupt them. */
  readonly isPinned = true;
  readonly #caller: Principal;
  #session: WatchSession | undefined;
  #filter: UpdateFilter | undefined;

  constructor(call: OutgoingStream<Uint8Array>, caller: Principal, watches: WatchService) {
    super(call, watches);
    this.#caller = caller;
  }

  message(request: WatchEndpointsRequest): void {
    const name = serviceNameFromWire(request);
    const metadata = request.metadata.size > 0 ? request.metadata : undefined;
    this.#filter = metadata && new UpdateFilter(metadata);
    // A stable id lets a partitioned replica recognise a client that found no other replica, and serve that client
    // longer.
    const client = `${withoutPort(this.#caller.peer)} ${name.namespace}/${name.service}`;
    const hello = {
      agentId: `watch-endpoints-${hash64(client).toString(36)}`,
      runId: randomBytes(8).toString("hex"),
      isDataPlane: false,
      locality: localityFromWire(undefined),
      softwareVersion: "",
      ...simpleModeFromWire(request.simple, "simple", metadata),
    };
    this.#session = this.watches.open(this.#caller, hello, this);
    this.welcome();
    this.#session.subscribe([{ ...name, resume: undefined }]);
  }

  writable(): void {
    this.#session?.writable();
  }

  closed(): void {
    this.#session?.closed(true);
  }

  override send(frame: Uint8Array): boolean {
    if (this.#filter === undefined) return super.send(frame);
    const value = this.#filter.apply(frame);
    return value === undefined || this.write({ $case: "update", value });
  }

  /** Ends the stream right after the drain message, because this client has no work to finish. */
  override drain(retryAfterMs: number, reason: string, moveTo: string): void {
    super.drain(retryAfterMs, reason, moveTo);
    this.end(interrupted(reason, retryAfterMs));
  }

  /** Always ends with an error status, because with OK a script would not notice that its watch has stopped. */
  override end(error?: MeshError): void {
    super.end(error ?? interrupted("the caller's permissions changed or the replica stopped", 0));
  }
}

function interrupted(reason: string, retryAfterMs: number): MeshError {
  const message = `${reason}; call WatchEndpoints again, on another replica if there is one`;
  return new MeshError("DRAINING", message, { retryAfterMs });
}
