import { z } from "zod";
import { addressesField, flagField, wordsField } from "../../../shared/config/fields.ts";
import type { SettingViolation } from "../../../shared/config/parse-settings.ts";
import { filePathField } from "../../../shared/config/security-fields.ts";
import { setting } from "../../../shared/config/setting.ts";
import { idField } from "../../../shared/config/word-fields.ts";
import { ROLE_RULE } from "./core/accounts.ts";

const roleRule = z.string().regex(ROLE_RULE, {
  error: ({ input }) =>
    `${input} is not NAMESPACE/ACCOUNT=ROLE, with operator, reader, replica or controller`,
});

export const kubernetesShape = {
  kubernetesAccounts: setting(
    flagField.default(false),
    "allow pods to join the mesh with their Kubernetes service account token",
  ),
  kubeconfig: setting(
    filePathField.optional(),
    "<file> kubeconfig file for connecting to the Kubernetes API",
    {
      default: "the pod's service account",
    },
  ),
  kubernetesRoles: setting(
    wordsField.pipe(z.array(roleRule)).optional(),
    "<rules> assign Weir roles other than `service` to Kubernetes service accounts, as NAMESPACE/ACCOUNT=ROLE,...",
  ),
  kubernetesPinMap: setting(
    z
      .string()
      .regex(/^[a-z0-9-]+\/[a-z0-9.-]+$/, { error: "must be NAMESPACE/NAME of a ConfigMap" })
      .optional(),
    "<namespace/name> publish the fingerprint (pin) of the cluster's CA in this ConfigMap",
  ),
  /** Naming one founder prevents replicas that start together from each creating a CA. */
  kubernetesFounder: setting(
    idField.optional(),
    "<id> ID of the replica that creates the CA if the --kubernetes-pin-map ConfigMap has no CA fingerprint yet",
  ),
  kubernetesPeers: setting(
    addressesField.optional(),
    "<host:port,...> addresses of the replicas from which a new replica obtains the cluster's CA",
  ),
  joinTokenFile: setting(
    filePathField.optional(),
    "<file> file with the Kubernetes service account token with which this replica authenticates to --kubernetes-peers",
  ),
};

const schema = z.object(kubernetesShape);

export type KubernetesSettings = z.infer<typeof schema>;

const FOR_REPLICAS = ["kubernetesFounder", "kubernetesPeers", "joinTokenFile"] as const;
const NEED_ACCOUNTS = [
  "kubeconfig",
  "kubernetesRoles",
  "kubernetesPinMap",
  ...FOR_REPLICAS,
] as const;

/** @param hasCa whether the replica has a CA, or will get one */
export function kubernetesViolations(
  settings: KubernetesSettings & { readonly join?: string | undefined },
  hasCa: boolean,
): SettingViolation[] {
  const each = (names: readonly (keyof KubernetesSettings)[], description: string) =>
    names.map((name) => ({ path: [name], description }));
  const isSet = (name: keyof KubernetesSettings) => settings[name] !== undefined;
  if (!settings.kubernetesAccounts)
    return each(NEED_ACCOUNTS.filter(isSet), "has no effect without --kubernetes-accounts");
  if (!hasCa) {
    const remedy = "run `weir init`, set WEIR_JOIN, or add --kubernetes-founder";
    return each(["kubernetesAccounts"], `needs a CA in --state-dir: ${remedy}`);
  }
  if (!FOR_REPLICAS.some(isSet)) return [];
  if (settings.join !== undefined)
    return each(FOR_REPLICAS.filter(isSet), "has no effect beside --join");
  return each(
    [...FOR_REPLICAS, "kubernetesPinMap" as const].filter((name) => !isSet(name)),
    "is missing; --kubernetes-founder, --kubernetes-peers, --kubernetes-pin-map and --join-token-file go together",
  );
}
