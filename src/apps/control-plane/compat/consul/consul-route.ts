import type { Clock } from "../../../../ports/clock.ts";
import type { HttpAnswer } from "../../../../ports/http-answer.ts";
import type { RegistryRequest } from "../../../../ports/registry-http.ts";
import type { RegistryService } from "../../../../ports/registry-service.ts";
import type { ConsulAgent } from "./consul-agent.ts";

/** What the routes of Consul's API use. */
export interface ConsulApiOptions {
  readonly registry: RegistryService;
  readonly agent: ConsulAgent;
  readonly clock: Clock;
  readonly softwareVersion: string;
  /** The host at which others reach this machine. */
  readonly host: string;
}

/** @param name the rest of the path: a name, an ID, or `""` */
export type ConsulRoute = (
  request: RegistryRequest,
  name: string,
) => HttpAnswer | Promise<HttpAnswer>;
