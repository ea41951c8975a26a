/** A client of the gRPC API. Answers stay encoded, so that this process needs little CPU time for large ones. */
import { Client, type ClientDuplexStream, credentials } from "@grpc/grpc-js";
import { ApplyResourcesRequest, Resource } from "../../../src/gen/weir/v1/resource.ts";
import { Fixture } from "../../../test/support/harness/fixture.ts";
import { ANY_SIZE } from "../../proxy/echo-methods.ts";
import type { ResourceDocument } from "../setup/routes.ts";

const DEADLINE_MS = 60_000;
const RESOURCES_PER_CALL = 100;

interface Codec<T> {
  encode(message: T): { finish(): Uint8Array };
  decode(bytes: Uint8Array): T;
}

const asIs = (bytes: Buffer): Buffer => bytes;

/** A message with these fields, and the defaults of all others. */
export function message<T>(codec: Codec<T>, fields: NoInfer<Partial<T>>): T {
  return { ...codec.decode(new Uint8Array()), ...fields };
}

export function encoded<T>(codec: Codec<T>, fields: NoInfer<Partial<T>>): Buffer {
  return Buffer.from(codec.encode(message(codec, fields)).finish());
}

export class Api {
  readonly #client: Client;

  constructor(address: string) {
    this.#client = new Client(`ipv4:${address}`, credentials.createInsecure(), ANY_SIZE);
    Fixture.current.defer(() => this.#client.close());
  }

  /** @param method such as `RegistryService/Register` */
  call(method: string, request: Buffer = Buffer.alloc(0)): Promise<Buffer> {
    const [path, options] = [`/weir.v1.${method}`, { deadline: Date.now() + DEADLINE_MS }];
    return new Promise((resolve, reject) => {
      this.#client.makeUnaryRequest(path, asIs, asIs, request, options, (error, response) =>
        response ? resolve(response) : reject(error),
      );
    });
  }

  /** Like `call`, but returns the answer as text in which names can be found. */
  async read(method: string, request?: Buffer): Promise<string> {
    return (await this.call(method, request)).toString("latin1");
  }

  /** Reads all pages of a list. */
  async readPages<T extends { pageSize: number; pageToken: string }>(
    method: string,
    request: Codec<T>,
    response: Codec<{ nextPageToken: string }>,
    fields: NoInfer<Partial<T>> = {},
  ): Promise<string> {
    let [text, pageToken] = ["", ""];
    do {
      const asked = encoded(request, { ...fields, pageSize: 1_000, pageToken });
      const page = await this.call(method, asked);
      text += page.toString("latin1");
      pageToken = response.decode(page).nextPageToken;
    } while (pageToken !== "");
    return text;
  }

  /** Opens a stream, which ends with the client at the latest. */
  stream(path: string): ClientDuplexStream<Buffer, Buffer> {
    return this.#client.makeBidiStreamRequest(path, asIs, asIs).on("error", () => undefined);
  }

  async apply(documents: readonly ResourceDocument[]): Promise<void> {
    for (let first = 0; first < documents.length; first += RESOURCES_PER_CALL) {
      const resources = documents
        .slice(first, first + RESOURCES_PER_CALL)
        .map(({ kind, name, spec }) =>
          message(Resource, {
            name: { kind, namespace: "default", name },
            spec: JSON.stringify(spec),
          }),
        );
      const request = encoded(ApplyResourcesRequest, { resources });
      await this.call("ResourceService/ApplyResources", request);
    }
  }
}

/** Rejects if a stream's answer does not come. */
export function inTime<T>(what: string, answer: Promise<T>): Promise<T> {
  const late = Promise.withResolvers<never>();
  const timer = setTimeout(() => late.reject(new Error(`${what} did not come`)), DEADLINE_MS);
  return Promise.race([answer, late.promise]).finally(() => clearTimeout(timer));
}
