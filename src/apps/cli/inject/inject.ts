import type { Command } from "commander";
import { pinSchema } from "../../../identity/identity-fields.ts";
import { parseSettings } from "../../../shared/config/parse-settings.ts";
import { agentFlagsSchema } from "../../kubernetes/config.ts";
import { parseServers } from "../connection.ts";
import type { CliContext } from "../context.ts";
import { UsageError } from "../exit-code.ts";
import { printable } from "../table.ts";
import { findSurroundings, injectManifests } from "./manifests.ts";

const MAX_MANIFEST_MIB = 16;

/** The control plane address that the Helm chart creates if the release and the namespace are named `weir`. */
const CONTROL_PLANE = "weir.weir.svc:7400";

interface InjectOptions {
  readonly file?: readonly string[];
  readonly image: string;
  readonly pin: string;
  readonly controlPlane?: readonly string[];
  readonly agentResources?: string;
  readonly agentVolume?: string;
  readonly directAccess?: string;
  readonly podUser?: string;
  readonly clusterDomain?: string;
}

export function defineInject(command: Command, context: CliContext): void {
  command
    .option(
      "-f, --file <path>",
      "Kubernetes manifest file, or a directory of manifests; repeatable (default: standard input)",
      (path, former: readonly string[] = []) => [...former, path],
    )
    .requiredOption("--image <name>", "Weir container image for the injected agent")
    .requiredOption(
      "--pin <pin|none>",
      "fingerprint (pin) of the Weir cluster's CA, or `none` for an unsecured cluster",
    )
    .option(
      "--control-plane <host:port,...>",
      `addresses at which pods reach the control plane (default: ${CONTROL_PLANE})`,
      parseServers,
    )
    .option(
      "--agent-resources <yaml>",
      "resource requests and limits of the injected agents (default: derived from the pod's resources)",
    )
    .option(
      "--agent-volume <disk|none>",
      "where injected agents store their state: `disk` uses an emptyDir volume, `none` uses the container's file system (default: disk)",
    )
    .option(
      "--direct-access <blocked|open|firewalled>",
      "what keeps other pods from the ports of a service: an init container with NET_ADMIN that redirects them to the agent; nothing; or another firewall (default: blocked, or open where --pod-user 0 or the Pod Security level of a Namespace in the input rules out the init container)",
    )
    .option(
      "--pod-user <uid>",
      "user ID of the agents in pods that set none; with 0, the cluster assigns it, as OpenShift requires (default: 1000)",
    )
    .option(
      "--cluster-domain <domain>",
      "DNS domain of the cluster, for the host names of a pod's upstreams (default: cluster.local)",
    )
    .action(async (options: InjectOptions) => {
      const { file = ["-"], image, pin, controlPlane = [CONTROL_PLANE], ...flags } = options;
      if (pin !== "none" && !pinSchema.safeParse(pin).success)
        throw new UsageError(
          "--pin must be the 43 characters in the chart's ConfigMap weir-ca, or none",
        );
      if (!/^\S+$/.test(image)) throw new UsageError("--image must name an image");
      const { settings } = parseSettings(agentFlagsSchema, { flags, env: {} });
      const read = await Promise.all(
        file.map((one) => context.readDocuments(one, MAX_MANIFEST_MIB)),
      );
      const surroundings = findSurroundings(read.flat().map(({ text }) => text));
      const access = { controlPlane, pin: pin === "none" ? undefined : pin };
      const target = { ...settings, ...access, ...surroundings, image };
      const results = read.flat().map((source) => injectManifests(source, target));
      const notes = results.flatMap((one) => one.notes);
      for (const note of notes.length > 0 ? notes : ["these manifests hold no pod"])
        context.terminal.say(printable(note));
      context.terminal.out(results.flatMap(({ documents }) => documents).join("---\n"));
    });
}
