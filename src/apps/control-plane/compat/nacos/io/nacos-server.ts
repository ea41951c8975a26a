import {
  type BiRequestStreamServer,
  BiRequestStreamService,
  type Payload,
  type RequestServer,
  RequestService,
} from "../../../../../gen/nacos/nacos_grpc_service.ts";
import { checkJsonLimits } from "../../../../../shared/core/json-limits.ts";
import { parseJsonOrUndefined } from "../../../../../shared/core/parse-json.ts";
import { quoteUntrusted } from "../../../../../shared/core/text.ts";
import { invalidArgument } from "../../../../../shared/core/violations.ts";
import {
  type CallContext,
  duplexHandler,
  type OutgoingStream,
  type StreamListener,
  unaryHandler,
} from "../../../../../shared/grpc/server/handler.ts";
import type { PeerEnd } from "../../../../../shared/grpc/server/peer-end.ts";
import type { GrpcService } from "../../../../../shared/grpc/server/server.ts";
import type { NacosApi, NacosConnection, NacosMessage, NacosSink } from "../nacos-service.ts";

/** The maximum number of JSON values in a request: enough for a full batch of instances with maximal metadata. */
const MAX_VALUES = 100_000;

/** Nacos' two gRPC services: a unary method for client requests, and a stream for server-initiated requests. */
export function nacosServices(api: NacosApi): GrpcService[] {
  const requests: RequestServer = {
    request: unaryHandler(async (payload, { principal }) =>
      toPayload(await api.request(principal, fromPayload(payload))),
    ),
  };
  const streams: BiRequestStreamServer = {
    requestBiStream: duplexHandler((stream, context) => new NacosStream(stream, context, api)),
  };
  return [
    { definition: RequestService, handlers: requests },
    { definition: BiRequestStreamService, handlers: streams },
  ];
}

class NacosStream implements NacosSink, StreamListener<Payload> {
  readonly #call: OutgoingStream<Payload>;
  readonly #peerEnd: PeerEnd;
  readonly #connection: NacosConnection;
  #waits: (() => void)[] = [];
  #isEndedHere = false;

  constructor(call: OutgoingStream<Payload>, context: CallContext, api: NacosApi) {
    this.#call = call;
    this.#peerEnd = context.peerEnd();
    this.#connection = api.connect(context.principal, this);
  }

  message(): void {
    this.#connection.message();
  }

  writable(): void {
    for (const resolve of this.#waits.splice(0)) resolve();
  }

  closed(): void {
    this.writable();
    this.#connection.closed(!this.#isEndedHere && this.#peerEnd.isDeliberate);
  }

  async send(message: NacosMessage): Promise<void> {
    if (this.#call.write(toPayload(message))) return;
    await new Promise<void>((resolve) => this.#waits.push(resolve));
  }

  fail(error: unknown): void {
    this.#isEndedHere = true;
    this.#call.fail(error);
  }
}

/** @throws MeshError INVALID_ARGUMENT */
export function fromPayload({ metadata, body }: Payload): NacosMessage {
  const type = metadata?.type ?? "";
  const text = Buffer.from(body?.value ?? []).toString();
  checkJsonLimits(text, MAX_VALUES);
  const json = parseJsonOrUndefined(text);
  if (json !== undefined) return { type, body: json };
  throw invalidArgument([
    { field: "body", description: `is not JSON, as ${quoteUntrusted(type)} should be` },
  ]);
}

function toPayload({ type, body }: NacosMessage): Payload {
  const value = Buffer.from(JSON.stringify(body));
  return { metadata: { type }, body: { typeUrl: "", value } };
}
