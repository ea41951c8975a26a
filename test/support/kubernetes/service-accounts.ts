import { randomUUID } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchFolder } from "../harness/scratch-folder.ts";
import { aFakeApiServer } from "./fake-api-server.ts";

/** Starts a fake Kubernetes API server that validates its pods' tokens. It stops when the test ends. */
export async function aFakeTokenReviewer() {
  const server = await aFakeApiServer();
  const users = new Map<string, { readonly user: object; readonly audience: string }>();
  server.intercept = ({ plural, body }) => {
    if (plural !== "tokenreviews") return undefined;
    const { token, audiences } = (body?.["spec"] ?? {}) as { token: string; audiences: string[] };
    const { user, audience = "" } = users.get(token) ?? {};
    const isValid = user !== undefined && audiences.includes(audience);
    const status = isValid ? { authenticated: true, audiences, user } : { error: "invalid token" };
    return [201, { status }];
  };
  /** Creates a pod with a service account token. @param account `NAMESPACE/NAME` */
  const pod = (account: string, name = "pod-1", audience = "weir") => {
    const folder = scratchFolder();
    const tokenFile = join(folder, "token");
    const uid = randomUUID();
    const user = {
      username: `system:serviceaccount:${account.replace("/", ":")}`,
      extra: {
        "authentication.kubernetes.io/pod-name": [name],
        "authentication.kubernetes.io/pod-uid": [uid],
      },
    };
    let token = "";
    /** Rotates the token as the kubelet does. The old token becomes invalid. */
    const replaceToken = (): void => {
      users.delete(token);
      token = `head.${randomUUID()}.signature`;
      users.set(token, { user, audience });
      writeFileSync(tokenFile, `${token}\n`);
    };
    replaceToken();
    const [namespace, serviceAccountName] = account.split("/");
    /** Stores the pod in the API server, with an agent sidecar and one application container. */
    const put = (service: string, ready = false): void => {
      const marks = {
        labels: { "weir.mesh/agent": "true" },
        annotations: { "weir.mesh/service": service },
      };
      const initContainers = [{ name: "weir-agent", restartPolicy: "Always" }];
      const spec = { serviceAccountName, initContainers, containers: [{ name: "app" }] };
      const status = { containerStatuses: [{ name: "app", ready }] };
      server.put(
        { plural: "pods" },
        { metadata: { namespace, name, uid, ...marks }, spec, status },
      );
    };
    return { folder, tokenFile, put, replaceToken, remove: () => void users.delete(token) };
  };
  const flags = { kubernetesAccounts: true, kubeconfig: server.kubeconfig };
  return { server, pod, flags };
}
