import type { Command } from "commander";
import type { ObjectName } from "../../../core/kubernetes/object.ts";
import { MeshError } from "../../../core/model/mesh-error.ts";
import type { KubernetesApi } from "../../../ports/kubernetes-api.ts";
import type { CliContext } from "../context.ts";

const SECRET = { apiVersion: "v1", kind: "Secret", plural: "secrets" };
const WEBHOOKS = {
  apiVersion: "admissionregistration.k8s.io/v1",
  kind: "MutatingWebhookConfiguration",
  plural: "mutatingwebhookconfigurations",
};

type Data = Readonly<Record<string, string>>;

interface SecretOptions {
  readonly namespace: string;
  readonly host?: string;
  readonly webhook?: string;
  readonly kubeconfig?: string;
}

/** `weir kubernetes-secret`, which the chart runs as a Job, so that its manifests hold nothing random. */
export function defineSecret(command: Command, context: CliContext): void {
  command
    .argument("<name>", "of the Secret")
    .requiredOption("--namespace <name>", "of the Secret")
    .option("--host <name>", "make it if it is missing, with a certificate for this DNS name")
    .option("--webhook <name>", "give its CA to this MutatingWebhookConfiguration")
    .option("--kubeconfig <file>", "the cluster (default: this pod's)")
    .action(async (name: string, { namespace, host, webhook, ...choice }: SecretOptions) => {
      const api = await context.kubernetes(choice);
      const make = async (dnsName: string): Promise<Data> =>
        (await import("./main.ts")).newCredentials(dnsName, context.clock.wallMs());
      try {
        const data = await secretData(api, { namespace, name }, host && (() => make(host)));
        if (webhook !== undefined) await trust(api, webhook, data["ca.crt"]);
        context.terminal.say(`the Secret ${namespace}/${name} is in place`);
      } finally {
        api.close();
      }
    });
}

/** One that exists is never changed: running pods hold its content. */
async function secretData(
  api: KubernetesApi,
  metadata: ObjectName,
  make: "" | (() => Promise<Data>) | undefined,
): Promise<Data> {
  const found = await api.get<{ readonly data?: Data }>(SECRET, metadata);
  if (found !== undefined) return found.data ?? {};
  if (!make) throw new MeshError("RESOURCE_NOT_FOUND", `there is no Secret ${metadata.name}`);
  const data = await make();
  await api.create(SECRET, { metadata, data }, metadata.namespace);
  return data;
}

async function trust(api: KubernetesApi, name: string, caBundle = ""): Promise<void> {
  if (caBundle === "") throw new MeshError("INVALID_ARGUMENT", "the Secret has no key ca.crt");
  const found = await api.get<{
    readonly metadata: ObjectName;
    readonly webhooks?: readonly { readonly clientConfig: object }[];
  }>(WEBHOOKS, { name });
  if (found === undefined) throw new MeshError("RESOURCE_NOT_FOUND", `there is no webhook ${name}`);
  const webhooks = found.webhooks?.map((one) => ({
    ...one,
    clientConfig: { ...one.clientConfig, caBundle },
  }));
  const { resourceVersion } = found.metadata as { readonly resourceVersion?: string };
  await api.patch(WEBHOOKS, { name }, { metadata: { resourceVersion }, webhooks });
}
