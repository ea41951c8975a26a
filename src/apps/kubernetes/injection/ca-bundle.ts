import { errorMessage } from "../../../shared/core/mesh-error.ts";
import type { KubernetesObject } from "../../../shared/kubernetes/core/object.ts";
import type { KubernetesApi } from "../../../shared/kubernetes/kubernetes-api-types.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { repeatEvery } from "../../../shared/timing/repeat.ts";

export const WEBHOOK_CONFIGURATION = {
  apiVersion: "admissionregistration.k8s.io/v1",
  kind: "MutatingWebhookConfiguration",
  plural: "mutatingwebhookconfigurations",
};

/** The check interval. After a tool replaces the webhook configuration, pods are rejected for up to this long. */
const CHECK_MS = 5_000;

interface Configuration extends KubernetesObject {
  readonly webhooks?: readonly { readonly clientConfig: { readonly caBundle?: string } }[];
}

interface Dependencies {
  readonly kubernetes: Pick<KubernetesApi, "get" | "patch">;
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * Keeps the webhook's CA certificate in the named MutatingWebhookConfiguration, since a static manifest cannot contain
 * it. Resolves after the first attempt.
 * @returns a function that stops the periodic check
 */
export async function syncCaBundle(
  name: string,
  readCa: () => Promise<string>,
  deps: Dependencies,
): Promise<() => void> {
  let [problem, isAtWork] = ["", false];
  const check = async (): Promise<void> => {
    if (isAtWork) return;
    isAtWork = true;
    const why = await trust(name, readCa, deps).then(() => "", errorMessage);
    if (why !== "" && why !== problem)
      deps.log.warn({ webhook: name }, `the API server may not trust the webhook: ${why}`);
    [problem, isAtWork] = [why, false];
  };
  await check();
  return repeatEvery(deps.clock, CHECK_MS, () => void check());
}

async function trust(
  name: string,
  readCa: () => Promise<string>,
  { kubernetes, log }: Dependencies,
): Promise<void> {
  const ca = await readCa();
  const found = await kubernetes.get<Configuration>(WEBHOOK_CONFIGURATION, { name });
  if (found === undefined) throw new Error("there is no such MutatingWebhookConfiguration");
  const { webhooks: former = [], metadata } = found;
  if (former.every(({ clientConfig }) => atob(clientConfig.caBundle ?? "").includes(ca.trim())))
    return;
  const webhooks = former.map((one) => ({
    ...one,
    clientConfig: { ...one.clientConfig, caBundle: btoa(ca) },
  }));
  const { resourceVersion } = metadata;
  await kubernetes.patch(
    WEBHOOK_CONFIGURATION,
    { name },
    { metadata: { resourceVersion }, webhooks },
  );
  log.info({ webhook: name }, "gave the webhook's CA to the API server");
}
