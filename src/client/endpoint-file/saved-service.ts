import { BinaryWriter } from "@bufbuild/protobuf/wire";
import {
  resumeTokenFromWire,
  resumeTokenToWire,
  serviceRecordToWire,
  serviceResourcesFromWire,
} from "../../discovery/wire/update.ts";
import { ResolveResponse } from "../../gen/weir/v1/discovery.ts";
import { endpointFromWire, writeEndpoint } from "../../shared/wire/endpoint.ts";
import { uncheckedDefaults } from "../../shared/wire/instance.ts";
import type { SavedService } from "../last-known-good.ts";

/** The tag of `ResolveResponse.endpoints`. */
const ENDPOINTS = 18;

/** Encoding a slice takes a few milliseconds. The event loop serves requests between slices. */
export const ENDPOINTS_PER_SLICE = 500;

/** Splits a large service into parts of one slice each. Only the first part has the resources. */
export function* partsOf(service: SavedService): Generator<SavedService> {
  let start = 0;
  do {
    const endpoints = service.endpoints.slice(start, start + ENDPOINTS_PER_SLICE);
    yield { ...service, ...(start > 0 && { resources: [] }), endpoints };
    start += ENDPOINTS_PER_SLICE;
  } while (start < service.endpoints.length);
}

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
  for (const endpoint of saved.endpoints) writeEndpoint(endpoint, writer.uint32(ENDPOINTS));
  return writer;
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
