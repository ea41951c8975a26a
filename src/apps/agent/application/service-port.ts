import type { CallDestination } from "../../../routing/core/port-choice.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";

/** A local port whose connections all go to one service. */
export interface ServicePort {
  /** The `host:port` to which the application connects. */
  readonly address: string;
  readonly service: ServiceKey;
  readonly destination: CallDestination;
  /** Whether the settings declare the service as TCP. If false, the instances' protocol decides. */
  readonly isTcp: boolean;
  /** Whether connections wait for the first endpoint list, instead of being refused. */
  readonly waitsForEndpoints: boolean;
  setAccepting(isAccepting: boolean): Promise<void>;
}
