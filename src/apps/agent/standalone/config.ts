import type { ApplicationConfig } from "../application/config.ts";

export interface StandaloneConfig extends ApplicationConfig {
  readonly role: "standalone";
}
