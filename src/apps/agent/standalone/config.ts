import type { ApplicationConfig } from "../application/config.ts";

/** The configuration of an agent that runs next to its applications, or starts one as its command. */
export interface StandaloneConfig extends ApplicationConfig {
  readonly role: "standalone";
}
