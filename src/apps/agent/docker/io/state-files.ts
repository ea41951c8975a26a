import { z } from "zod";
import type { LeaseIdentifier } from "../../../../client/attach-source.ts";
import {
  DOCKER_ADDRESSES_FILE,
  DOCKER_IMAGES_FILE,
  DOCKER_PORTS_FILE,
  DOCKER_REGISTRATIONS_FILE,
} from "../../../../shared/files/formats.ts";
import type { Log } from "../../../../shared/log/log.ts";
import { openJsonFile, type StateFile } from "../../runtime/io/json-file.ts";
import type { CacheDirectory } from "../../runtime/io/state-directory.ts";
import type { ContainerImage } from "../core/container.ts";
import type { FormerPorts } from "../core/default-port.ts";

const imagesSchema = z.record(
  z.string(),
  z.object({ labels: z.record(z.string(), z.string()), stopSignal: z.number() }),
);

const portsSchema = z.record(
  z.string(),
  z.object({ found: z.array(z.number()).readonly(), defaultPort: z.number().optional() }),
);

const addressesSchema = z.object({ subnet: z.string(), addresses: z.record(z.string(), z.ipv4()) });

const registrationsSchema = z
  .array(
    z.object({
      namespace: z.string(),
      service: z.string(),
      instanceId: z.string(),
      registrationId: z.string(),
    }),
  )
  .readonly();

/** The address of each `NAMESPACE/SERVICE`. Clients keep resolved addresses across a restart of the agent. */
export type AddressFile = StateFile<Readonly<Record<string, string>>>;

/** Ignores the addresses of another subnet. @throws MeshError if the file is unreadable or comes from a later release */
export function openAddressFile(cache: CacheDirectory, subnet: string, log: Log): AddressFile {
  const { saved, save } = openJsonFile(
    cache,
    "docker-addresses",
    DOCKER_ADDRESSES_FILE,
    addressesSchema,
    log,
  );
  return {
    saved: saved?.subnet === subnet ? saved.addresses : {},
    save: (addresses) => save({ subnet, addresses }),
  };
}

/** @throws MeshError if the file is unreadable or comes from a later release */
export function openRegistrationFile(
  cache: CacheDirectory,
  log: Log,
): StateFile<readonly LeaseIdentifier[]> {
  const { saved = [], save } = openJsonFile(
    cache,
    "docker-registrations",
    DOCKER_REGISTRATIONS_FILE,
    registrationsSchema,
    log,
  );
  return { saved, save };
}

type ImageFile = StateFile<Readonly<Record<string, ContainerImage>>>;

/** @throws MeshError if the file is unreadable or comes from a later release */
export function openImageFile(cache: CacheDirectory, log: Log): ImageFile {
  const { saved = {}, save } = openJsonFile(
    cache,
    "docker-images",
    DOCKER_IMAGES_FILE,
    imagesSchema,
    log,
  );
  return { saved, save };
}

/** @throws MeshError if the file is unreadable or comes from a later release */
export function openPortFile(
  cache: CacheDirectory,
  log: Log,
): StateFile<Readonly<Record<string, FormerPorts>>> {
  const { saved = {}, save } = openJsonFile(
    cache,
    "docker-ports",
    DOCKER_PORTS_FILE,
    portsSchema,
    log,
  );
  return { saved, save };
}
