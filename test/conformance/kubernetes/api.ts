import { createInterface } from "node:readline";
import { setTimeout as delay } from "node:timers/promises";
import { Agent, request } from "undici";

/** The delay before a failed list or write request is retried. */
export const API_RETRY_MS = 250;

/** An administrator's connection settings for the Kubernetes API server. */
export interface KubernetesApiAccess {
  readonly url: string;
  readonly token: string;
  /** The CA certificate as PEM. */
  readonly ca: string;
}

/** The metadata that the harness reads. */
export interface TestKubernetesObject {
  readonly metadata: {
    readonly name: string;
    readonly namespace: string;
    readonly uid: string;
    readonly resourceVersion: string;
    readonly labels?: Readonly<Record<string, string>>;
    readonly deletionGracePeriodSeconds?: number;
  };
}

/** A response with a status of 400 or more. */
export class KubernetesApiError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** The harness's Kubernetes API client. It shares no code with Weir's client, so it is an independent check. */
export class TestKubernetesApi {
  readonly #access: KubernetesApiAccess;
  readonly #dispatcher: Agent;

  constructor(access: KubernetesApiAccess) {
    this.#access = access;
    this.#dispatcher = new Agent({ connect: { ca: access.ca }, bodyTimeout: 0 });
  }

  /** A `PATCH` is a JSON merge patch. @throws KubernetesApiError */
  async call<T>(method: string, path: string, body?: unknown): Promise<T> {
    const content = await (await this.#send(method, path, body)).text();
    return (content.startsWith("{") ? JSON.parse(content) : content) as T;
  }

  /**
   * Watches a collection until `signal` aborts, also across restarts of the API server.
   * @returns a live map of the objects, keyed by `NAMESPACE/NAME`
   */
  follow<T extends TestKubernetesObject>(
    path: string,
    onChange: (object: T, isDeleted: boolean) => void,
    signal?: AbortSignal,
  ): ReadonlyMap<string, T> {
    const objects = new Map<string, T>();
    const change = (object: T, isDeleted: boolean): void => {
      const key = `${object.metadata.namespace}/${object.metadata.name}`;
      if (isDeleted) objects.delete(key);
      else objects.set(key, object);
      onChange(object, isDeleted);
    };
    const once = async (): Promise<void> => {
      const list = await this.call<TestKubernetesObject & { items: T[] }>("GET", path);
      const listed = new Set(list.items.map(({ metadata }) => metadata.uid));
      for (const old of objects.values()) if (!listed.has(old.metadata.uid)) change(old, true);
      for (const object of list.items) change(object, false);
      const watch = `${path}?watch=true&resourceVersion=${list.metadata.resourceVersion}`;
      const input = await this.#send("GET", watch, undefined, signal);
      for await (const line of createInterface({ input })) {
        const { type, object } = JSON.parse(line) as { type: string; object: T };
        if (type !== "ERROR") change(object, type === "DELETED");
      }
    };
    void (async () => {
      let said = "";
      while (signal?.aborted !== true) {
        await once().catch((error: unknown) => {
          const line = `${path}: ${String(error)}\n`;
          if (signal?.aborted !== true && line !== said) process.stderr.write(line);
          said = line;
        });
        await delay(API_RETRY_MS);
      }
    })();
    return objects;
  }

  async #send(method: string, path: string, body: unknown, signal?: AbortSignal) {
    const type = method === "PATCH" ? "application/merge-patch+json" : "application/json";
    const response = await request(`${this.#access.url}${path}`, {
      method,
      headers: { authorization: `Bearer ${this.#access.token}`, "content-type": type },
      body: body === undefined ? null : JSON.stringify(body),
      dispatcher: this.#dispatcher,
      signal: signal ?? null,
    });
    if (response.statusCode < 400) return response.body;
    throw new KubernetesApiError(
      response.statusCode,
      `${method} ${path}: ${await response.body.text()}`,
    );
  }
}
