import { parseDocument } from "yaml";
import { z } from "zod";
import { addressesField, addressField } from "../../../shared/config/fields.ts";
import type { SettingViolation } from "../../../shared/config/parse-settings.ts";
import { filePathField } from "../../../shared/config/security-fields.ts";
import { setting } from "../../../shared/config/setting.ts";
import { enumField, wholeNumberField } from "../../../shared/config/word-fields.ts";
import { DIRECT_ACCESS_MODES } from "../../../shared/core/direct-access.ts";

const QUANTITY = /^\d+(\.\d+)?([mkMGT]|[KMGT]i|e\d+)?$/;

const quantities = z.record(
  z.string(),
  z.coerce.string().regex(QUANTITY, { error: "must be a quantity, like 100m or 128Mi" }),
);

const resources = z
  .string()
  .transform((text): unknown => {
    const document = parseDocument(text);
    return document.errors.length === 0 ? document.toJS() : text;
  })
  .pipe(z.strictObject({ requests: quantities.optional(), limits: quantities.optional() }));

/** The agent settings that the webhook and `weir inject` share. */
export const agentFields = {
  agentResources: setting(
    resources.optional(),
    "<yaml> resource requests and limits of the injected agents",
    { default: "derived from the pod's resources" },
  ),
  agentVolume: setting(
    enumField(["disk", "none"] as const).optional(),
    "<disk|none> where injected agents store their state: `disk` uses an emptyDir volume; `none` uses the container's file system, which does not block `kubectl drain`",
    { default: "disk" },
  ),
  directAccess: setting(
    enumField(DIRECT_ACCESS_MODES).optional(),
    "<blocked|open|firewalled> what keeps other pods from the ports of an injected service: an init container with NET_ADMIN that redirects them to the agent; nothing; or another firewall",
    { default: "blocked, or open where Pod Security or --pod-user 0 rules out the init container" },
  ),
};

/** The facts about the cluster that the controller and `weir inject` need for the pods that they write. */
export const clusterFields = {
  podUser: setting(
    wholeNumberField(0, 2 ** 31 - 1).optional(),
    "<uid> user ID of gateway pods, and of agents in pods that set none; with 0, the cluster assigns it, as OpenShift requires",
    { default: "1000" },
  ),
  clusterDomain: setting(
    z
      .string()
      .regex(/^[a-z0-9-]+(\.[a-z0-9-]+)*$/, { error: "must be a domain, like cluster.local" })
      .optional(),
    "<domain> DNS domain of the cluster, for the host names of a pod's upstreams",
    { default: "the domain in the controller's resolv.conf, or cluster.local" },
  ),
};

export const injectionFields = {
  image: setting(
    z.string().regex(/^\S+$/, { error: "must name an image" }).optional(),
    "<name> Weir container image for injected agents and gateway pods",
  ),
  podControlPlane: setting(
    addressesField.optional(),
    "<host:port,...> addresses at which injected agents and gateway pods reach the control plane",
    {
      default: "the value of --control-plane",
    },
  ),
  webhook: setting(
    addressField.optional(),
    "<host:port> listen address for the admission webhook that injects the agent into new pods",
  ),
  // Replaced files take effect without a restart.
  webhookCert: setting(
    filePathField.optional(),
    "<file> certificate for the --webhook listener (PEM), issued for the DNS name of the webhook's Service",
  ),
  webhookKey: setting(filePathField.optional(), "<file> private key for --webhook-cert"),
  webhookConfiguration: setting(
    z.string().min(1).optional(),
    "<name> MutatingWebhookConfiguration whose CA bundle the controller keeps in sync with --webhook-ca",
  ),
  webhookCa: setting(
    filePathField.optional(),
    "<file> certificate of the CA that issued --webhook-cert",
  ),
  ...agentFields,
  ...clusterFields,
};

const schema = z.object(injectionFields);

export type InjectionSettings = z.infer<typeof schema>;

export function injectionViolations(settings: InjectionSettings): SettingViolation[] {
  const files = ["webhookCert", "webhookKey"] as const;
  const trust = ["webhookConfiguration", "webhookCa"] as const;
  if (settings.webhook === undefined)
    return [
      ...files,
      ...trust,
      "agentResources" as const,
      "agentVolume" as const,
      "directAccess" as const,
      "clusterDomain" as const,
    ]
      .filter((name) => settings[name] !== undefined)
      .map((name) => ({ path: [name], description: "has no effect without --webhook" }));
  const [lone, other] = trust.filter((name) => settings[name] !== undefined);
  if (lone !== undefined && other === undefined)
    return [{ path: [lone], description: "--webhook-configuration and --webhook-ca go together" }];
  const description = "is missing; --webhook needs --image, --webhook-cert and --webhook-key";
  return ["image" as const, ...files]
    .filter((name) => settings[name] === undefined)
    .map((name) => ({ path: [name], description }));
}
