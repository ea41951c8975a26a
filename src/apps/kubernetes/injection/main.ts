import { parse } from "yaml";
import { systemClock } from "../../../io/system-clock.ts";
import { CertificateFiles } from "../../../io/tls/server-certificates.ts";
import type { Log } from "../../../ports/log.ts";
import type { ControlPlaneOfPods } from "./core/pod-access.ts";
import { startWebhook } from "./io/webhook.ts";
import type { InjectionSettings } from "./settings.ts";

/** For the reviews in flight; each takes a millisecond. */
const STOP_GRACE_MS = 200;

/** Opens the webhook, if the settings ask for it. @returns closes it. @throws MeshError */
export async function openWebhook(
  { webhook, webhookCert: cert = "", webhookKey: key = "", image = "" }: InjectionSettings,
  ofPods: () => ControlPlaneOfPods,
  log: Log,
): Promise<() => Promise<void>> {
  if (webhook === undefined) return async () => undefined;
  const certificates = new CertificateFiles({ cert, key }, systemClock, log);
  const injection = () => ({ ...ofPods(), image, readYaml: (text: string) => parse(text) });
  const listener = await startWebhook(webhook, certificates, injection).catch((error: unknown) => {
    certificates.stop();
    throw error;
  });
  return () => listener.stop(STOP_GRACE_MS).finally(() => certificates.stop());
}
