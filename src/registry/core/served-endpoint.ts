import type { ContentVersion, Endpoint, EndpointState } from "../../shared/core/endpoint.ts";
import { SequenceHash } from "../../shared/core/hash.ts";
import type { Address, Instance, Locality, Metadata, Port } from "../../shared/core/instance.ts";
import type { InstanceId, RegistrationId } from "../../shared/core/names.ts";
import type { ServedProcess } from "./instance-state.ts";

/**
 * An `Endpoint` view of a process's state, plus a hash of the content that agents receive. A replica holds 200,000 of
 * these objects, so no fields are copied.
 */
export class ServedEndpoint implements Endpoint {
  #process: ServedProcess;
  /** The hash as two 32-bit halves, which need no heap allocation, unlike a bigint. */
  readonly #hashHigh: number;
  readonly #hashLow: number;

  constructor(process: ServedProcess) {
    this.#process = process;
    hashContent(process.attachment.instance, stateOf(process));
    this.#hashHigh = hash.high;
    this.#hashLow = hash.low;
  }

  get process(): ServedProcess {
    return this.#process;
  }

  get state(): EndpointState {
    return stateOf(this.#process);
  }

  get operatorRevision(): number {
    return this.#process.decision.revision;
  }

  get firstRegistered(): number {
    return this.#process.firstHlc;
  }

  /** A version that sorts in the same order in which replicas merge attachments. */
  get contentVersion(): ContentVersion {
    const { instance, adoption, owner, revision } = this.#process.attachment;
    return [instance.generation, adoption, owner.epoch, revision];
  }

  get hash(): bigint {
    return joined(this.#hashHigh, this.#hashLow);
  }

  get id(): InstanceId {
    return this.#instance.id;
  }

  get registrationId(): RegistrationId {
    return this.#instance.registrationId;
  }

  get address(): Address {
    return this.#instance.address;
  }

  get ports(): readonly Port[] {
    return this.#instance.ports;
  }

  get weight(): number {
    return this.#instance.weight;
  }

  get priority(): number {
    return this.#instance.priority;
  }

  get locality(): Locality {
    return this.#instance.locality;
  }

  get metadata(): Metadata {
    return this.#instance.metadata;
  }

  get native(): string | undefined {
    return this.#instance.native;
  }

  /**
   * Whether a later state of the process has the same content for agents and for clients of other registries.
   * @param instance compared instead of the process's own instance; must have the same health
   */
  matches(process: ServedProcess, instance = process.attachment.instance): boolean {
    hashContent(instance, stateOf(process));
    return (
      this.#hashHigh === hash.high &&
      this.#hashLow === hash.low &&
      this.native === instance.native &&
      this.#instance.registeredBy === instance.registeredBy &&
      this.operatorRevision === process.decision.revision
    );
  }

  /** Switches to a later state that is identical for agents, so that the previous state can be freed. */
  adopt(process: ServedProcess): void {
    this.#process = process;
  }

  get #instance(): Instance {
    return this.#process.attachment.instance;
  }
}

function stateOf({ attachment, decision }: ServedProcess): EndpointState {
  if (decision.isDraining) return "draining";
  if (attachment.instance.health === "unhealthy") return "unhealthy";
  return attachment.isSuspect ? "suspect" : "healthy";
}

const STATE_NUMBERS: Readonly<Record<EndpointState, number>> = {
  healthy: 1,
  unhealthy: 2,
  suspect: 3,
  draining: 4,
};

const hash = new SequenceHash();

/** The inputs of the current `hash`. Cached, because a registration is compared twice before it becomes an endpoint. */
let hashedInstance: Instance | undefined;
let hashedState: EndpointState | undefined;

const halves = new Int32Array(2);
const whole = new BigUint64Array(halves.buffer);

function joined(high: number, low: number): bigint {
  halves[0] = low;
  halves[1] = high;
  return whole[0] ?? 0n;
}

/** Hashes everything that agents receive except the operator revision; the result is in `hash`. */
function hashContent(instance: Instance, state: EndpointState): void {
  if (instance === hashedInstance && state === hashedState) return;
  hashedInstance = instance;
  hashedState = state;
  const { address, locality, metadata } = instance;
  hash.start();
  hash.text(instance.id);
  hash.text(instance.registrationId);
  hash.text(address.kind);
  hash.text(address.value);
  hash.number(instance.ports.length);
  for (const { name, port, protocol } of instance.ports) {
    hash.text(name);
    hash.number(port);
    hash.text(protocol);
  }
  hash.number(instance.weight);
  hash.number(instance.priority);
  hash.number(STATE_NUMBERS[state]);
  hash.text(locality.region);
  hash.text(locality.zone);
  hash.text(locality.subZone);
  hash.pairs(metadata);
  hash.finish();
}
