import { z } from "zod";
import { address, addresses } from "../../config/fields.ts";
import {
  type ControlPlaneOrigin,
  controlPlaneAccessShape,
  identityShape,
  withTokenAddresses,
} from "../../config/identity-fields.ts";
import { logShape } from "../../config/log-fields.ts";
import {
  parseSettings,
  type RawSettings,
  type SettingSource,
  settingsError,
} from "../../config/parse-settings.ts";
import { filePath, securityShape, securityViolations } from "../../config/security-fields.ts";
import { gatewayApiShape, gatewayApiViolations } from "./gateways/settings.ts";
import { injectionShape, injectionViolations } from "./injection/settings.ts";
import { servicesShape } from "./services/settings.ts";

const controllerSchema = z.strictObject({
  controlPlane: addresses.default(["127.0.0.1:7400"]),
  // Default: KUBECONFIG, then the cluster of this pod, then ~/.kube/config.
  kubeconfig: filePath.optional(),
  context: z.string().min(1).optional(),
  admin: address.default("127.0.0.1:15003"),
  // Holds only the identity.
  stateDir: z.string().min(1).default(".weir/kubernetes"),
  ...servicesShape,
  ...injectionShape,
  ...gatewayApiShape,
  ...logShape,
  ...securityShape,
  ...identityShape,
  ...controlPlaneAccessShape,
});

/** The configuration of `weir kubernetes`. */
export interface ControllerConfig extends z.infer<typeof controllerSchema>, ControlPlaneOrigin {
  /** Every effective setting with its source, for `weir config`. */
  readonly sources: readonly SettingSource[];
}

/** @throws MeshError INVALID_ARGUMENT that lists every problem with its location and its fix. */
export function controllerConfigFrom(input: RawSettings): ControllerConfig {
  const { settings, sources, placeOf } = parseSettings(controllerSchema, input);
  const violations = [
    ...securityViolations(settings, { admin: settings.admin }),
    ...injectionViolations(settings),
    ...gatewayApiViolations(settings, placeOf),
  ];
  if (violations.length > 0) throw settingsError(violations, placeOf);
  return { ...withTokenAddresses(settings, placeOf(["controlPlane"]) === "default"), sources };
}
