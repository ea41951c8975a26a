import { credentials, Metadata } from "@grpc/grpc-js";
import {
  BiRequestStreamClient,
  type Payload,
  RequestClient,
} from "../../../../src/gen/nacos/nacos_grpc_service.ts";

/** The request timeout of the official Nacos clients. */
const TIMEOUT_MS = 3_000;

/** The fields of responses that the run reads. */
export interface NacosAnswer {
  /** The Nacos result code, or 0 if no response arrived. */
  readonly resultCode: number;
  readonly message?: string;
  readonly serviceInfo?: { readonly hosts: readonly { port: number; healthy: boolean }[] | null };
}

/** One gRPC connection that carries both requests and the server's push stream, as in the Nacos clients. */
export class NacosConnection {
  /** Whether the server ended the stream or a request failed. */
  isBroken = false;
  readonly #requests: RequestClient;
  readonly #cancel: () => void;

  constructor(address: string) {
    const insecure = credentials.createInsecure();
    this.#requests = new RequestClient(address, insecure, { "grpc.use_local_subchannel_pool": 1 });
    const channelOverride = this.#requests.getChannel();
    const stream = new BiRequestStreamClient(address, insecure, {
      channelOverride,
    }).requestBiStream();
    const broken = () => {
      this.isBroken = true;
    };
    stream.on("error", broken).on("end", broken).resume();
    stream.write(toPayload("ConnectionSetupRequest", { clientVersion: "nemesis" }));
    this.#cancel = () => stream.cancel();
  }

  ask(type: string, body: object = {}): Promise<NacosAnswer> {
    const options = { deadline: Date.now() + TIMEOUT_MS };
    return new Promise((resolve) => {
      this.#requests.request(toPayload(type, body), new Metadata(), options, (error, answer) => {
        if (error === null)
          return resolve(JSON.parse(Buffer.from(answer.body?.value ?? []).toString()));
        this.isBroken = true;
        resolve({ resultCode: 0, message: error.message });
      });
    });
  }

  close(): void {
    this.#cancel();
    this.#requests.close();
  }
}

function toPayload(type: string, body: object): Payload {
  return { metadata: { type }, body: { typeUrl: "", value: Buffer.from(JSON.stringify(body)) } };
}
