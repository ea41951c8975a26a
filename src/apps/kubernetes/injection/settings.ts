import { z } from "zod";
import { address, addresses } from "../../../config/fields.ts";
import type { SettingViolation } from "../../../config/parse-settings.ts";
import { filePath } from "../../../config/security-fields.ts";

/** The controller's settings for the pods that run Weir's image. */
export const injectionShape = {
  image: z.string().regex(/^\S+$/, { error: "must name an image" }).optional(),
  // Default: as the controller reaches it.
  podControlPlane: addresses.optional(),
  webhook: address.optional(),
  // Replaced files take effect without a restart.
  webhookCert: filePath.optional(),
  webhookKey: filePath.optional(),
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
