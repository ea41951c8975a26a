import type { Container } from "../../../src/apps/agent/docker/core/container.ts";
import {
  containerSchema,
  imageSchema,
  toContainer,
} from "../../../src/apps/agent/docker/io/engine-responses.ts";
import { RECORDING_TEXT } from "./fake-engine.ts";

/** Returns the recorded container while it is healthy. @param config replaces fields of the engine's `Config` */
export function aContainer(changes: Partial<Container> = {}, config: object = {}): Container {
  const { steps, image } = JSON.parse(RECORDING_TEXT);
  Object.assign(steps.healthy.inspection.Config, config);
  return {
    ...toContainer(containerSchema.parse(steps.healthy.inspection), imageSchema.parse(image)),
    ...changes,
  };
}
