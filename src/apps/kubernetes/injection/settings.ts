import { z } from "zod";
import { address, addresses } from "../../../config/fields.ts";
import type { SettingViolation } from "../../../config/parse-settings.ts";
import { filePath } from "../../../config/security-fields.ts";
import { setting } from "../../../config/setting.ts";

/** The controller's settings for the pods that run Weir's image. */
export const injectionShape = {
  image: setting(
    z.string().regex(/^\S+$/, { error: "must name an image" }).optional(),
    "<name> Weir's image, for the pods that the controller makes or changes",
  ),
  podControlPlane: setting(addresses.optional(), "<host:port,...> as those reach it", {
    default: "--control-plane",
  }),
  webhook: setting(
    address.optional(),
    "<host:port> add the agent to new pods that the API server sends here",
  ),
  // Replaced files take effect without a restart.
  webhookCert: setting(
    filePath.optional(),
    "<file> its certificate (PEM), for the DNS name of its Service",
  ),
  webhookKey: setting(filePath.optional(), "<file> private key of that certificate"),
};

const schema = z.object(injectionShape);

export type InjectionSettings = z.infer<typeof schema>;

export function injectionViolations(settings: InjectionSettings): SettingViolation[] {
  const files = ["webhookCert", "webhookKey"] as const;
  if (settings.webhook === undefined)
    return files
      .filter((name) => settings[name] !== undefined)
      .map((name) => ({ path: [name], description: "has no effect without --webhook" }));
  const description = "is missing; --webhook needs --image, --webhook-cert and --webhook-key";
  return ["image" as const, ...files]
    .filter((name) => settings[name] === undefined)
    .map((name) => ({ path: [name], description }));
}
