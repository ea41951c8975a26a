import type { Command } from "commander";
import type { CliContext } from "../context.ts";

const SECRET = { apiVersion: "v1", kind: "Secret", plural: "secrets" };

interface SecretOptions {
  readonly namespace: string;
  readonly host: string;
  readonly kubeconfig?: string;
}

/** `weir kubernetes-secret`. The chart runs this command as a Job, so that its manifests contain no random values. */
export function defineKubernetesSecret(command: Command, context: CliContext): void {
  command
    .argument("<name>", "name of the Secret to create")
    .requiredOption("--namespace <name>", "Kubernetes namespace of the Secret")
    .requiredOption("--host <name>", "DNS name for the certificate in the Secret")
    .option(
      "--kubeconfig <file>",
      "kubeconfig file of the cluster (default: the pod's service account)",
    )
    .action(async (name: string, { namespace, host, ...choice }: SecretOptions) => {
      const api = await context.kubernetes(choice);
      const metadata = { namespace, name };
      try {
        // Never change an existing Secret, because running pods use its content.
        if ((await api.get(SECRET, metadata)) === undefined) {
          const { newCredentials } = await import("./credentials.ts");
          const data = await newCredentials(host, context.clock.wallMs());
          await api.create(SECRET, { metadata, data }, namespace);
        }
        context.terminal.say(`the Secret ${namespace}/${name} is in place`);
      } finally {
        api.close();
      }
    });
}
