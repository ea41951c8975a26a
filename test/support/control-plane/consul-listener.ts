import {
  type ConsulListener,
  type ConsulListenerOptions,
  openConsulListener,
} from "../../../src/apps/control-plane/compat/consul/consul-listener.ts";
import type { PersistedDocument } from "../../../src/apps/control-plane/saved-body.ts";
import type { ControlPlane } from "../../../src/apps/control-plane/start.ts";
import { linearRegExp } from "../../../src/routing/schema/linear-regexp.ts";
import type { HttpAnswer } from "../../../src/shared/http/http-answer.ts";
import { errorToHttpAnswer } from "../../../src/shared/http/http-caller.ts";
import type { Principal } from "../../../src/shared/listener/authorizer.ts";
import type { ProbeResult } from "../../../src/shared/probe/prober.ts";
import type { FakeClock } from "../determinism/fake-clock.ts";
import { quietLog } from "./control-plane.ts";
import { defaultDatacenter } from "./datacenter.ts";

/** A response from the Consul API, with its JSON body parsed. */
export interface ConsulTestResponse {
  readonly status: number;
  // biome-ignore lint/suspicious/noExplicitAny: tests look into any answer.
  readonly body: any;
  readonly index: number;
  readonly headers: HttpAnswer["headers"];
}

/** The Consul API on a fake clock. */
export class TestConsul {
  /** The result of every probe. */
  result: ProbeResult = { ok: true, detail: "fine" };
  /** If set, overrides `result` for TCP probes. */
  tcpResult: ProbeResult | undefined;
  caller: Principal = { name: "test", peer: "127.0.0.1:40000" };
  readonly listener: ConsulListener;

  constructor(
    plane: ControlPlane,
    clock: FakeClock,
    memory?: PersistedDocument,
    peers?: ConsulListenerOptions["peers"],
  ) {
    this.listener = openConsulListener({
      datacenter: defaultDatacenter,
      registry: plane.access.registry,
      clock,
      random: () => 0.5,
      prober: { probe: async ({ kind }) => (kind === "tcp" && this.tcpResult) || this.result },
      log: quietLog,
      softwareVersion: "test",
      memory,
      records: plane.registry,
      contact: plane.contact,
      replicas: () => [],
      linearRegExp,
      peers,
    });
  }

  /** @param target the path and query, such as `/v1/health/service/web?passing` */
  async ask(
    method: "GET" | "PUT" | "POST",
    target: string,
    body: unknown = "",
  ): Promise<ConsulTestResponse> {
    const url = new URL(target, "http://consul");
    const request = {
      method,
      signal: new AbortController().signal,
      caller: this.caller,
      accept: "",
      acceptsGzip: false,
      path: url.pathname.split("/").filter(Boolean).map(decodeURIComponent),
      query: url.searchParams,
      body: typeof body === "string" ? body : JSON.stringify(body),
    };
    const answer = await Promise.resolve(request).then(this.listener.api).catch(errorToHttpAnswer);
    const text = String(answer.body);
    const isJson = answer.contentType === "application/json";
    return {
      status: answer.status,
      body: isJson ? JSON.parse(text) : text,
      index: Number(answer.headers?.["x-consul-index"]),
      headers: answer.headers,
    };
  }

  get(target: string): Promise<ConsulTestResponse> {
    return this.ask("GET", target);
  }

  put(target: string, body?: unknown): Promise<ConsulTestResponse> {
    return this.ask("PUT", target, body);
  }
}
