import { ACCESS_KIND, readAccessSpec } from "../../identity/core/access-rules.ts";

import type { Endpoint } from "../../shared/core/endpoint.ts";
import type { Port } from "../../shared/core/instance.ts";
import {
  type BackendEndpointTls,
  backendTlsOf,
  type EndpointTls,
  speaksMeshTls,
} from "../../shared/core/mesh-tls.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import { readRegionRecord } from "../../shared/core/regions.ts";
import type { DeliveredResource } from "../../shared/core/resource.ts";
import { type RegionTrust, type SecurityMode, trustOfRegion } from "../../shared/core/trust.ts";
import { ImportTransport, type RelayAddress, whyImportIsEmpty } from "./import-transport.ts";

/** Decides how to connect to one service's endpoints: with mutual TLS, plain TLS, plaintext, or not at all. */
export class Transport {
  /** Incremented on each change. */
  version = 0;
  /** Explains an empty list if the service is named like an import. */
  whyAbsent: string | undefined;
  readonly #service: ServiceKey;
  readonly #http: EndpointTls;
  readonly #tcp: EndpointTls;
  #hasIdentity = false;
  #isStrict = false;
  #backend: BackendEndpointTls | undefined;
  #import: ImportTransport | undefined;
  /** The registrations that were listed when the service stopped being an import. Their addresses are not local ones. */
  #formerImports: ReadonlySet<string> | undefined;

  constructor(service: ServiceKey) {
    this.#service = service;
    this.#http = { kind: "mesh", service, isTcp: false };
    this.#tcp = { kind: "mesh", service, isTcp: true };
  }

  /** @param meshMode `undefined` for a program without an identity. @returns whether anything changed */
  update(
    meshMode: SecurityMode | undefined,
    resources: readonly DeliveredResource[] = [],
  ): boolean {
    const specOf = (wanted: string) => resources.find(({ kind }) => kind === wanted)?.spec;
    const hasIdentity = meshMode !== undefined;
    const mode = readAccessSpec(specOf(ACCESS_KIND) ?? "{}")?.mode ?? meshMode;
    const isStrict = hasIdentity && mode === "strict";
    const backend = backendTlsOf(resources, this.#backend);
    if (
      backend === this.#backend &&
      hasIdentity === this.#hasIdentity &&
      isStrict === this.#isStrict
    )
      return false;
    this.#backend = backend;
    this.#hasIdentity = hasIdentity;
    this.#isStrict = isStrict;
    this.version += 1;
    return true;
  }

  /** Applies the service's `Import` record and the trust in its region. @returns whether anything changed */
  updateImport(
    regions: readonly RegionTrust[] | undefined,
    resources: readonly DeliveredResource[] | undefined,
    listed: () => readonly Endpoint[],
  ): boolean {
    const record = readRegionRecord(resources, "Import");
    this.whyAbsent = whyImportIsEmpty(this.#service, record !== undefined, regions);
    const next = record && new ImportTransport(record, trustOfRegion({ regions }, record.region));
    if (next?.key === this.#import?.key) return false;
    this.#import = next;
    this.#formerImports = next ? undefined : new Set(listed().map((one) => one.registrationId));
    this.version += 1;
    return true;
  }

  /** The region from which the service is imported; `undefined` for a local service. */
  get region(): string | undefined {
    return this.#import?.region;
  }

  /** The address to dial instead of each endpoint's own address. */
  get relay(): RelayAddress | undefined {
    return this.#import?.relay;
  }

  get isStrict(): boolean {
    return this.#isStrict;
  }

  /** @returns `undefined` for plaintext */
  tlsOf(endpoint: Endpoint, port?: Port): EndpointTls | undefined {
    if (endpoint.external !== undefined) return endpoint.external.tls;
    if (this.#import !== undefined) return this.#import.tlsOf(endpoint, port);
    if (!this.#hasIdentity && this.#backend === undefined) return undefined;
    if (!speaksMeshTls(endpoint)) return this.#backend;
    if (!this.#hasIdentity) return undefined;
    return port?.protocol === "tcp" ? this.#tcp : this.#http;
  }

  /** @returns `undefined` for a local endpoint, and for an imported one that may be dialled */
  whyImportRefused(endpoint: Endpoint): string | undefined {
    return this.#formerImports?.has(endpoint.registrationId)
      ? "its service is no longer imported"
      : this.#import?.whyRefused(endpoint);
  }

  /** The service's `BackendTls`. */
  get backend(): BackendEndpointTls | undefined {
    return this.#backend;
  }

  /**
   * Whether strict mode forbids the endpoint for lack of TLS. Unix sockets cross no network, and an operator has chosen
   * the scheme of an external endpoint.
   */
  refuses(endpoint: Endpoint): boolean {
    if (!this.#isStrict || endpoint.external !== undefined) return false;
    return endpoint.address.kind !== "unix" && this.tlsOf(endpoint) === undefined;
  }
}

export function plaintextRefusalText(service: ServiceKey, { id }: Endpoint): string {
  return `endpoint ${id} takes no mutual TLS, and in strict mode no plaintext is sent; register it by an agent that has joined (WEIR_JOIN=TOKEN weir agent), or set mode: permissive in Access ${service}`;
}
