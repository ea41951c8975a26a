import type { ControllerConfig } from "../config.ts";
import type { ControllerPart, ControllerWorld } from "../controller-part.ts";
import { GatewayController } from "./gateway-controller.ts";

/** Starts to serve the Gateway API. @param require gets the Services that routes need in Weir */
export function startGateways(
  config: ControllerConfig,
  world: ControllerWorld,
  require: (services: ReadonlySet<string>) => void,
): ControllerPart {
  const { controlPlane, clusterName, image } = config;
  const settings = {
    ...{ controlPlane, clusterName, require },
    controllerName: config.gatewayController,
    replicas: config.gatewayReplicas,
    pods: () => (image === undefined ? undefined : { image, ...world.ofPods() }),
  };
  return new GatewayController(settings, world);
}
