/** Translates a service's list for clients in simple mode. */
import type { ServiceRules } from "../../routing/core/service-rules.ts";
import type { Endpoint, EndpointState } from "../../shared/core/endpoint.ts";
import type { Address, Metadata } from "../../shared/core/instance.ts";
import { endpointListOf } from "./endpoint-list.ts";
import { CONFIRMING_READERS } from "./list-readers.ts";
import type { SimpleList } from "./update.ts";
import { withWeight } from "./weighted-endpoint.ts";

/** An endpoint with a copy of what the selection reads. Reading that from a registry's endpoint takes ten times as long. */
export class ListEntry {
  readonly listed: Endpoint;
  readonly id: Endpoint["id"];
  readonly priority: number;
  readonly weight: number;
  readonly state: EndpointState;
  readonly isInMaintenance: boolean;
  #weighted: Endpoint | undefined;

  constructor(listed: Endpoint) {
    this.listed = listed;
    this.id = listed.id;
    this.priority = listed.priority;
    this.weight = listed.weight;
    this.state = listed.state;
    this.isInMaintenance = listed.isInMaintenance === true;
  }

  /** Returns the same object while the weight is the same, so that the list's encoding can be reused. */
  withShare(weight: number): Endpoint {
    if (weight === this.weight) return this.listed;
    if (this.#weighted?.weight !== weight) this.#weighted = withWeight(this.listed, weight);
    return this.#weighted;
  }

  get address(): Address {
    return this.listed.address;
  }

  /** Only a split needs the labels, so they are not copied. */
  get metadata(): Metadata {
    return this.listed.metadata;
  }
}

/** See `endpointListOf` for the parameters. */
export function simpleListOf(
  entries: readonly ListEntry[],
  rules?: ServiceRules,
  isSelection = false,
): SimpleList {
  const { active, backups } = endpointListOf(
    entries,
    rules,
    CONFIRMING_READERS.simple,
    isSelection,
  );
  const isSuspect = ({ state }: ListEntry): number => Number(state === "suspect");
  return {
    endpoints: active.map(({ endpoint, weight }) => endpoint.withShare(weight)),
    backups: backups
      .flatMap((level) => level.map(({ endpoint }) => endpoint))
      .sort((a, b) => a.priority - b.priority || isSuspect(a) - isSuspect(b))
      .map(({ listed }) => listed),
  };
}
