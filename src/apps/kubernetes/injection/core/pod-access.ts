import { ACCOUNT_AUDIENCE } from "../../../../core/identity/token-text.ts";

/** How a pod reaches the control plane. */
export interface ControlPlaneOfPods {
  readonly controlPlane: readonly string[];
  /** Of the cluster's CA; `undefined` in a cluster without identities. */
  readonly pin: string | undefined;
}

/** A container's `securityContext` that passes Pod Security `restricted`. The user is that of Weir's image. */
export const RESTRICTED = {
  allowPrivilegeEscalation: false,
  capabilities: { drop: ["ALL"] },
  readOnlyRootFilesystem: true,
  runAsNonRoot: true,
  runAsUser: 1000,
  seccompProfile: { type: "RuntimeDefault" },
} as const;

const STATE = { name: "weir-state", mountPath: "/var/lib/weir" };
const TOKEN = { name: "weir-token", mountPath: "/var/run/secrets/weir", readOnly: true };

/** The kubelet replaces a token after 80 % of this. */
const TOKEN_SECONDS = 3_600;

/** What a container of Weir's image needs to join by its pod's service account. None of it is a secret. */
export function podAccess({ controlPlane, pin }: ControlPlaneOfPods) {
  const env = [
    { name: "WEIR_CONTROL_PLANE", value: controlPlane.join(",") },
    { name: "WEIR_STATE_DIR", value: STATE.mountPath },
  ];
  const state = { name: STATE.name, emptyDir: {} };
  if (pin === undefined) return { env, volumeMounts: [STATE], volumes: [state] };
  const token = { audience: ACCOUNT_AUDIENCE, expirationSeconds: TOKEN_SECONDS, path: "token" };
  return {
    env: [
      ...env,
      { name: "WEIR_JOIN_TOKEN_FILE", value: `${TOKEN.mountPath}/${token.path}` },
      { name: "WEIR_JOIN_PIN", value: pin },
    ],
    volumeMounts: [STATE, TOKEN],
    volumes: [
      state,
      { name: TOKEN.name, projected: { sources: [{ serviceAccountToken: token }] } },
    ],
  };
}
