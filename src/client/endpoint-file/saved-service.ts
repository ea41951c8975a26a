import { BinaryWriter } from "@bufbuild/protobuf/wire";
import {
  asBuffer,
  resumeTokenFromWire,
  resumeTokenToWire,
  serviceRecordToWire,
  serviceResourcesFromWire,
} from "../../discovery/wire/update.ts";
import { ResolveResponse } from "../../gen/weir/v1/discovery.ts";
import type { Endpoint } from "../../shared/core/endpoint.ts";
import { endpointFromWire, writeEndpoint } from "../../shared/wire/endpoint.ts";
import { uncheckedDefaults } from "../../shared/wire/instance.ts";
import type { SavedService } from "../last-known-good.ts";

/** The tag of `ResolveResponse.endpoints`. */
const ENDPOINTS = 18;

/** The encoded endpoints, so that a save encodes only the changed ones. Strings need half the memory of byte arrays. */
const fields = new WeakMap<Endpoint, string>();

/** Encodes a service as a `weir.v1.ResolveResponse`, for an agent to save to disk. */
export function writeService(
  saved: SavedService,
  writer: BinaryWriter = new BinaryWriter(),
): BinaryWriter {
  const message: ResolveResponse = {
    service: serviceRecordToWire(saved),
    endpoints: [],
    ...resumeTokenToWire(saved.resume),
    settled: true,
  };
  ResolveResponse.encode(message, writer);
  return writer.raw(Buffer.from(saved.endpoints.map(fieldOf).join(""), "latin1"));
}

function fieldOf(endpoint: Endpoint): string {
  return fields.getOrInsertComputed(endpoint, () => {
    const writer = new BinaryWriter();
    writeEndpoint(endpoint, writer.uint32(ENDPOINTS));
    return asBuffer(writer.finish()).toString("latin1");
  });
}

/** @throws Error for malformed bytes. */
export function decodeService(bytes: Uint8Array): SavedService {
  const message = ResolveResponse.decode(bytes);
  const { namespace = "", name: service = "", defaults: said } = message.service ?? {};
  const resume = resumeTokenFromWire(message);
  if (service === "" || resume === undefined) throw new Error("a service has no name");
  const endpoints = message.endpoints.map(endpointFromWire);
  const defaults = uncheckedDefaults(said);
  const saved = {
    namespace,
    service,
    endpoints,
    resume,
    ...serviceResourcesFromWire(message.service),
  };
  return defaults === undefined ? saved : { ...saved, defaults };
}
