/** The changes of the propagate bench, which give known instances a new `sent` label. */
import { RegisterRequest } from "../../src/gen/weir/v1/registry.ts";
import { instanceMessage, SERVICES, serviceName } from "../register/instances.ts";
import { NO_STAMP, STAMP_LABEL, stampOf } from "./protocol.ts";

/** The services of all instances. */
export const PROPAGATED_SERVICES = Array.from({ length: SERVICES }, (_, i) => serviceName(i));

/** A request with a placeholder for the time. */
export function requestTemplate(index: number): Buffer {
  const instance = instanceMessage(index, 0);
  instance.metadata.set(STAMP_LABEL, NO_STAMP);
  const request = { instance, serviceDefaults: undefined, leaseToken: Buffer.alloc(0) };
  return Buffer.from(RegisterRequest.encode(request).finish());
}

/** A copy of the template with the time filled in. */
export function stamped(template: Buffer, ns: number): Buffer {
  const bytes = Buffer.from(template);
  bytes.write(stampOf(ns), bytes.indexOf(NO_STAMP), "latin1");
  return bytes;
}
