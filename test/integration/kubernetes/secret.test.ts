import { X509Certificate } from "node:crypto";
import { expect, test } from "vitest";
import { aFakeApiServer } from "../../support/kubernetes/fake-api-server.ts";
import { scratchFolder } from "../../support/scratch-folder.ts";
import { WeirProcess } from "../../support/weir-process.ts";

test("the chart's Secret is made once, and its CA goes to the webhook", async () => {
  const server = await aFakeApiServer();
  const hooks = { plural: "mutatingwebhookconfigurations" };
  server.put(hooks, { metadata: { name: "hook" }, webhooks: [{ name: "a", clientConfig: {} }] });
  const run = async (): Promise<Record<string, string>> => {
    const args = "kubernetes-secret tls --namespace weir --host a.weir.svc --webhook hook";
    const command = [...args.split(" "), "--kubeconfig", server.kubeconfig];
    expect(await new WeirProcess(command, { cwd: scratchFolder() }).exited).toBe(0);
    return server.all<{ data: Record<string, string> }>({ plural: "secrets" })[0]?.data ?? {};
  };
  const data = await run();
  expect(await run()).toEqual(data);
  const certificate = (key: string) => new X509Certificate(atob(data[key] ?? ""));
  expect(certificate("tls.crt").verify(certificate("ca.crt").publicKey)).toBe(true);
  expect(certificate("tls.crt").checkHost("a.weir.svc")).toBe("a.weir.svc");
  expect(server.all(hooks)).toMatchObject([
    { webhooks: [{ name: "a", clientConfig: { caBundle: data["ca.crt"] } }] },
  ]);
});
