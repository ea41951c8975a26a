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
import { setting } from "../../config/setting.ts";
import { gatewayApiShape, gatewayApiViolations } from "./gateways/settings.ts";
import { agentShape, injectionShape, injectionViolations } from "./injection/settings.ts";
import { servicesShape } from "./services/settings.ts";

export const controllerSchema = z.strictObject({
  controlPlane: setting(
    addresses.default(["127.0.0.1:7400"]),
    "<host:port,...> control planes, tried in turn; also --server",
  ),
  kubeconfig: setting(filePath.optional(), "<file> the cluster", {
    default: "KUBECONFIG, this pod's, or ~/.kube/config",
  }),
  context: setting(z.string().min(1).optional(), "<name> context of that file", {
    default: "its current one",
  }),
  admin: setting(address.default("127.0.0.1:15003"), "<host:port> metrics and readiness"),
  stateDir: setting(
    z.string().min(1).default(".weir/kubernetes"),
    "<folder> folder that keeps its identity",
  ),
  ...servicesShape,
  ...injectionShape,
  ...gatewayApiShape,
  ...logShape,
  ...securityShape,
  ...identityShape,
  ...controlPlaneAccessShape,
});

/** The flags that `weir inject` shares with it. */
export const agentFlagsSchema = z.object(agentShape);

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
