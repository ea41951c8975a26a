import { agentRun } from "../../../core/drains/agent-run.ts";
import { clientKindOf, isEnvoy } from "../../../core/xds/client-kind.ts";
import type { XdsType } from "./core/resource.ts";
import type { XdsRequest, XdsSession, XdsSink } from "./ports/xds-service.ts";
import type { XdsForm } from "./topic.ts";
import { type CarryingStream, TypeStream, type XdsClient, type XdsContext } from "./type-stream.ts";

/** Instances of a control plane that restarted are back after one renewal. */
const PATIENCE_MS = 5_000;

export interface XdsStreamContext extends XdsContext {
  readonly closed: (stream: XdsStream) => void;
}

/** One open stream, which carries resources of all types. */
export class XdsStream implements XdsSession, CarryingStream {
  readonly client: XdsClient;
  readonly form: XdsForm;
  readonly agentId: string;
  readonly openedAtMs: number;
  readonly types = new Map<XdsType, TypeStream>();
  hasWaited = false;
  isWritable = true;
  readonly #sink: XdsSink;
  readonly #context: XdsStreamContext;
  #isSentAway = false;
  /** A proxy got a cluster, and may not have its endpoints yet. */
  #isWarming = false;

  /** @param run tells streams apart whose clients have the same id, at all replicas */
  constructor(client: XdsClient, sink: XdsSink, context: XdsStreamContext, run: string) {
    this.client = client;
    this.form = {
      kind: clientKindOf(client.node.userAgent, client.variant === "delta"),
      variant: client.variant,
    };
    this.agentId = agentRun(client.node.id.replaceAll("#", "_"), run);
    this.#sink = sink;
    this.#context = context;
    this.openedAtMs = context.clock.nowMs();
    if (context.discovery.isComplete) return;
    context.clock.after(PATIENCE_MS, () => {
      this.hasWaited = true;
      this.pump();
    });
  }

  request(request: XdsRequest): void {
    const known = this.types.get(request.type);
    const type = known ?? new TypeStream(this, this.#context, request);
    if (known === undefined) this.types.set(request.type, type);
    type.request(request);
    if (request.type !== "route") this.types.get("route")?.pump();
  }

  /** A proxy fails the requests of a route whose cluster is not ready. gRPC's libraries wait for it by themselves. */
  mayAnswer(type: XdsType): boolean {
    if (type !== "route" || !isEnvoy(this.form.kind)) return this.isWritable;
    const lags = (one: XdsType): boolean => this.types.get(one)?.isUpToDate === false;
    this.#isWarming &&= lags("cluster") || lags("endpoints") || lags("member");
    return this.isWritable && !this.#isWarming && !lags("cluster");
  }

  /** Endpoints are judged by their versions instead, because they may change all the time. */
  whyNotConfigured(): string {
    for (const { type, rejection, isUpToDate } of this.types.values()) {
      if (type === "endpoints" || type === "member") continue;
      if (rejection !== "") return `it refuses the change: ${rejection.slice(0, 200)}`;
      if (!isUpToDate) return "it has not acknowledged the change yet";
    }
    return "";
  }

  /** Sends what is due of every type. */
  pump(): void {
    for (const type of this.types.values()) type.pump();
  }

  write(frame: Uint8Array): void {
    if (!this.#sink.send(frame)) this.isWritable = false;
  }

  writable(): void {
    this.isWritable = true;
    this.pump();
  }

  /** A client that gets a changed cluster waits for all that belongs to it, although it has that. */
  sent(type: XdsType, clusters: ReadonlySet<string>): void {
    if (type !== "cluster") return;
    this.#isWarming = true;
    this.types.get("endpoints")?.repeat(clusters);
    this.types.get("member")?.repeat(clusters);
  }

  end(): void {
    this.#sink.end();
  }

  sendAway(): void {
    this.#isSentAway = true;
    this.#sink.sendAway();
  }

  closed(isByClient: boolean): void {
    this.isWritable = false;
    this.#context.closed(this);
    // A client that was sent away goes on calling what it knows, so drains wait for it as for one that is lost.
    for (const type of this.types.values()) type.close(isByClient && !this.#isSentAway);
  }
}
