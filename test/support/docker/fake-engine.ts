import { createHash } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, type ServerResponse } from "node:http";
import { text } from "node:stream/consumers";

/** The responses of a real engine, which record.ts has saved. */
export const RECORDING_TEXT = readFileSync(new URL("recording.json", import.meta.url), "utf8");

export type RecordedStep =
  "create" | "start" | "healthy" | "announceStop" | "unhealthy" | "pause" | "exit" | "remove";

export interface FakeContainer {
  readonly id: string;
  readonly name: string;
  readonly address: string;
  /** The signals that clients of the engine have sent. */
  readonly signals: number[];
  /** Takes on each step's recorded state, and emits the step's recorded events. */
  play(...steps: RecordedStep[]): void;
  /** Plays steps whose events are lost. */
  playSilently(...steps: RecordedStep[]): void;
  /** Emits an event that the recording lacks, such as `oom`. Source: `GET /events` in moby's api/swagger.yaml. */
  emit(action: string, attributes?: Readonly<Record<string, string>>): void;
  /** Replaces fields in the sections of the inspection, from the next step on. */
  changes: Readonly<Record<string, object>>;
}

interface Inspection {
  readonly Name: string;
  readonly State: { readonly Status: string; readonly Health?: { readonly Status: string } };
  readonly Config: { readonly Labels: object };
  readonly HostConfig: { readonly NetworkMode: string };
  readonly NetworkSettings: { readonly Networks: object };
}

/** Returns the fields of a list entry that follow from the container's state. */
function summarize({ Name, State, Config, HostConfig, NetworkSettings }: Inspection): object {
  const note =
    State.Status === "paused"
      ? "Paused"
      : State.Health?.Status.replace("starting", "health: starting");
  const isUp = ["running", "paused"].includes(State.Status);
  return {
    Names: [Name],
    State: State.Status,
    Status: isUp ? `Up 1 second (${note})` : "",
    Labels: Config.Labels,
    HostConfig: { NetworkMode: HostConfig.NetworkMode },
    NetworkSettings: { Networks: NetworkSettings.Networks },
  };
}

interface RecordedEvent {
  readonly Type: string;
  readonly Action: string;
  readonly Actor: object;
  readonly timeNano: number;
}

/** Replays the recording for any number of containers, whose addresses are in a loopback subnet. */
export class FakeEngine {
  readonly socketPath: string;
  /** The first two bytes of the subnet, such as `127.87`. */
  readonly prefix: string;
  apiVersion: string;
  /** The paths of all requests. */
  readonly paths: string[] = [];
  /** The body of the request that created the network. */
  createdNetwork: unknown;
  /** The inspection of every volume. */
  volume: object | undefined;
  /** How the requests for a container id, image id or network name fail. */
  readonly faults = new Map<string, number | "hang">();
  /** The kinds of events that are not emitted. */
  lostActions: readonly string[] = [];
  readonly #recording;
  readonly #containers = new Map<string, { inspection: Inspection; signals: number[] }>();
  readonly #events: RecordedEvent[] = [];
  readonly #streams = new Set<(event: RecordedEvent) => void>();
  readonly #server = createServer((request, response) => {
    text(request).then(
      (body) => this.#respond(new URL(request.url ?? "", "http://docker"), body, response),
      () => undefined,
    );
  });

  constructor(socketPath: string, prefix: string) {
    this.socketPath = socketPath;
    this.prefix = prefix;
    this.#recording = JSON.parse(RECORDING_TEXT.replaceAll("10.87.", `${prefix}.`));
    this.apiVersion = this.#recording.ping["api-version"];
  }

  async start(): Promise<void> {
    await once(this.#server.listen(this.socketPath), "listening");
  }

  async stop(): Promise<void> {
    await new Promise((resolve) => this.#server.close(resolve).closeAllConnections());
  }

  /** @param host the last byte of the address @param labels the Weir labels, without their prefix */
  container(
    name: string,
    host: number,
    labels: Readonly<Record<string, string>>,
    graceSeconds = 60,
  ): FakeContainer {
    const { steps, summary } = this.#recording;
    const id = createHash("sha256").update(name).digest("hex");
    const address = `${this.prefix}.0.${host}`;
    const Labels = Object.fromEntries(
      Object.entries(labels).map(([key, value]) => [
        key.startsWith("com.docker.") ? key : `weir.mesh/${key}`,
        value,
      ]),
    );
    const signals: number[] = [];
    let startedAt = new Date(0);
    const play = (step: RecordedStep, isSilent: boolean): void => {
      const { events, inspection } = JSON.parse(
        JSON.stringify(steps[step])
          .replaceAll(summary.Id, id)
          .replaceAll("weir-recorded", name)
          .replaceAll(`${this.prefix}.0.2`, address),
      );
      if (step === "start") startedAt = new Date();
      if (step === "remove") this.#containers.delete(id);
      else {
        Object.assign(inspection.Config, { Labels, StopTimeout: graceSeconds });
        inspection.State.StartedAt = startedAt.toISOString();
        for (const [section, fields] of Object.entries(container.changes))
          Object.assign(inspection[section], fields);
        this.#containers.set(id, { inspection, signals });
      }
      for (const recorded of events)
        if (!isSilent && !this.lostActions.includes(recorded.Action)) this.#emit(recorded);
    };
    const container: FakeContainer = {
      id,
      name,
      address,
      signals,
      changes: {},
      emit: (Action, Attributes = {}) =>
        this.#emit({ Type: "container", Action, Actor: { ID: id, Attributes } }),
      play(...played) {
        for (const step of played) play(step, false);
      },
      playSilently(...played) {
        for (const step of played) play(step, true);
      },
    };
    return container;
  }

  #emit(recorded: Omit<RecordedEvent, "timeNano">): void {
    const event = { ...recorded, timeNano: (Date.now() + 0.5) * 1e6 };
    this.#events.push(event);
    for (const send of this.#streams) send(event);
  }

  #respond({ pathname, searchParams: query }: URL, body: string, response: ServerResponse): void {
    const { ping, network, image, summary, steps } = this.#recording;
    this.paths.push(pathname);
    const [, , kind, id = "", verb] = pathname.split("/");
    const container = this.#containers.get(id);
    const send = (status: number, content?: unknown): void =>
      void response
        .writeHead(status, { ...ping, "api-version": this.apiVersion })
        .end(JSON.stringify(content));
    const fault = this.faults.get(id);
    if (fault === "hang") return;
    if (fault !== undefined) send(fault, { message: "injected fault" });
    else if (pathname === "/_ping") send(200);
    else if (kind === "events") this.#stream(query, response);
    else if (kind === "images") send(200, image);
    else if (kind === "volumes") send(200, this.volume);
    else if (kind === "networks" && id === "create") {
      this.createdNetwork = JSON.parse(body);
      send(201, { Id: network.Id });
    } else if (kind === "networks" && this.createdNetwork) send(200, network);
    else if (id === "json")
      send(
        200,
        Array.from(this.#containers, ([Id, { inspection }]) => ({
          ...summary,
          Id,
          ...summarize(inspection),
        })),
      );
    else if (container === undefined) send(404, steps.remove.inspection);
    else if (verb === "json") send(200, container.inspection);
    else {
      container.signals.push(Number(query.get("signal")));
      send(204);
    }
  }

  #stream(query: URLSearchParams, response: ServerResponse): void {
    const filters = JSON.parse(query.get("filters") ?? "");
    const send = (event: RecordedEvent): void => {
      const matches =
        filters.type.includes(event.Type) && filters.event.includes(event.Action.split(":")[0]);
      if (matches && event.timeNano >= Number(query.get("since")) * 1e9)
        response.write(`${JSON.stringify(event)}\n`);
    };
    response.on("close", () => this.#streams.delete(send)).flushHeaders();
    this.#events.forEach(send);
    this.#streams.add(send);
  }
}
