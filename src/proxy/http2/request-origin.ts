import type { InboundCaller } from "../../identity/mesh-identity.ts";
import { CALLER_HEADER, CALLER_REGION_HEADER } from "../../shared/core/mesh-tls.ts";
import { PUBLIC_REQUEST_HEADER } from "../core/public-request.ts";
import { encodeLiteralField } from "./block-builder.ts";

const NOTHING = Buffer.alloc(0);

const PUBLIC_FIELD = encodeLiteralField(PUBLIC_REQUEST_HEADER, "1");

/** Values of the X-Forwarded headers from earlier proxies; `""` for missing ones. */
export interface ForwardedHeaders {
  readonly for: string;
  readonly proto: string;
  readonly host: string;
}

/** Builds the X-Forwarded headers and the caller header for the requests of one connection. */
export class ForwardingHeaderBuilder {
  /** Whether the peer's forwarding headers are passed on. */
  isTrusted = true;
  /** Whether the port is a gateway's. */
  isPublic = false;
  readonly #address: string;
  readonly #scheme: "http" | "https";
  readonly #callerField: Buffer;
  /** The latest host, whose headers are cached because most connections use one host. */
  #host: string | undefined;
  #fields: Buffer = NOTHING;

  /** @param address the client's IP address; `""` on a unix socket. @param scheme of the client's connection. */
  constructor(address: string, scheme: "http" | "https", caller?: InboundCaller) {
    this.#callerField = Buffer.concat([
      caller?.id ? encodeLiteralField(CALLER_HEADER, caller.id) : NOTHING,
      caller?.foreign ? encodeLiteralField(CALLER_REGION_HEADER, caller.foreign.region) : NOTHING,
    ]);
    this.#address = address;
    this.#scheme = scheme;
  }

  /** Returns the encoded headers for a request that passed through no other proxy. */
  fieldsFor(host: string): Buffer {
    if (host !== this.#host) {
      this.#fields = this.fieldsBehind({ for: "", proto: "", host: "" }, host);
      this.#host = host;
    }
    return this.#fields;
  }

  /** Returns the encoded headers for a request from another proxy, extending that proxy's values. */
  fieldsBehind(last: ForwardedHeaders, host: string): Buffer {
    const clients = [last.for, this.#address].filter((text) => text !== "").join(", ");
    const outerHost = last.host || host;
    return Buffer.concat([
      clients === "" ? NOTHING : encodeLiteralField("x-forwarded-for", clients),
      encodeLiteralField("x-forwarded-proto", last.proto || this.#scheme),
      outerHost === "" ? NOTHING : encodeLiteralField("x-forwarded-host", outerHost),
      this.#callerField,
      this.isPublic ? PUBLIC_FIELD : NOTHING,
    ]);
  }
}
