import type { Attachment, ProcessState } from "../../registry/core/instance-state.ts";
import type { StateEntry } from "./messages.ts";

/** The encoded sizes of an attachment, a process, a port and a label, excluding their strings. */
const ATTACHMENT_BYTES = 128;
const PROCESS_BYTES = 96;
const PORT_BYTES = 16;
const LABEL_BYTES = 12;

/** UTF-8 needs at most three bytes for one UTF-16 unit. */
const BYTES_PER_UNIT = 3;

/**
 * The maximum size of a batch or chunk without its entries. It mainly covers the log positions of 64 replicas with the
 * longest names, and 5 bytes of framing per entry.
 */
export const MESSAGE_OVERHEAD_BYTES = 12_288;

/**
 * Upper bound of an entry's encoded size in bytes. Batches and chunks are split by this estimate, so that no
 * entry is encoded twice.
 */
export function entryBytesAtMost({ service, id, state }: StateEntry): number {
  const names = (service.length + id.length) * BYTES_PER_UNIT;
  return state.reduce((sum, process) => sum + processBytes(process), names);
}

function processBytes({ registrationId, attachment }: ProcessState): number {
  const own = PROCESS_BYTES + registrationId.length * BYTES_PER_UNIT;
  return attachment === undefined ? own : own + attachmentBytes(attachment);
}

function attachmentBytes({ instance, defaults, owner }: Attachment): number {
  const { namespace, service, id, address, locality, metadata, ports, registrationId } = instance;
  let units = namespace.length + service.length + id.length + registrationId.length;
  units += address.value.length + owner.replicaId.length + (defaults?.policy.length ?? 0);
  units += locality.region.length + locality.zone.length + locality.subZone.length;
  units += (instance.native?.length ?? 0) + (instance.registeredBy?.length ?? 0);
  for (const { name } of ports) units += name.length;
  for (const [label, value] of metadata) units += label.length + value.length;
  const fixed = ATTACHMENT_BYTES + ports.length * PORT_BYTES + metadata.size * LABEL_BYTES;
  return fixed + units * BYTES_PER_UNIT;
}
