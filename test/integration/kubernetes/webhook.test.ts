import { Agent, request } from "undici";
import { expect, onTestFinished, test } from "vitest";
import { agentSettingsProblem } from "../../../src/apps/cli/inject/agent-settings.ts";
import { controllerConfigFrom } from "../../../src/apps/kubernetes/config.ts";
import { openWebhook } from "../../../src/apps/kubernetes/injection/open-webhook.ts";
import { quietLog } from "../../support/control-plane/control-plane.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { TestCa } from "../../support/identity/certificates.ts";
import { aFakeApiServer } from "../../support/kubernetes/fake-api-server.ts";

test("the admission webhook patches a pod even if the pod's Service does not exist yet", async () => {
  const ca = new TestCa(scratchFolder());
  const { cert: webhookCert, key: webhookKey } = ca.issue();
  const webhook = `127.0.0.1:${await freePort()}`;
  const flags = {
    webhook,
    webhookCert,
    webhookKey,
    image: "weir:1",
    agentResources: "limits: { cpu: 1 }",
  };
  const ofPods = () => ({ controlPlane: ["cp:7400"], pin: "PIN" });
  const server = await aFakeApiServer();
  const fixture = {
    ofPods,
    whyUnusable: agentSettingsProblem,
    kubernetes: server.client(),
    log: quietLog,
  };
  onTestFinished(await openWebhook(controllerConfigFrom({ flags, env: {} }), fixture));
  const dispatcher = new Agent({ connect: { ca: ca.pem } });
  onTestFinished(() => dispatcher.destroy());
  const post = async (body: string) => {
    const response = await request(`https://${webhook}/`, { method: "POST", body, dispatcher });
    return { status: response.statusCode, text: await response.body.text() };
  };

  const metadata = { generateName: "web-", labels: { app: "web", "weir.mesh/agent": "true" } };
  const object = { metadata, spec: { containers: [{ name: "app" }] } };
  const review = async (pod: object) => {
    const body = JSON.stringify({ request: { uid: "1", namespace: "shop", object: pod } });
    return JSON.parse((await post(body)).text).response;
  };
  const reviewed = review(object);
  await waitUntil("the first list of Services", () => server.requests.length > 0);
  const spec = { selector: { app: "web" }, ports: [{ name: "http", port: 80 }] };
  server.put({ plural: "services" }, { metadata: { namespace: "shop", name: "web" }, spec });
  const response = await reviewed;
  expect(response).toMatchObject({ uid: "1", allowed: true, patchType: "JSONPatch" });
  expect(JSON.parse(atob(response.patch))).toContainEqual(
    expect.objectContaining({
      path: "/spec/initContainers",
      value: [expect.objectContaining({ image: "weir:1", resources: { limits: { cpu: "1" } } })],
    }),
  );
  expect(atob(response.patch)).toContain('"weir.mesh/service":"web"');
  expect(atob(response.patch)).toContain("NET_ADMIN");
  const labels = { "pod-security.kubernetes.io/enforce": "baseline" };
  server.put({ plural: "namespaces" }, { metadata: { name: "shop", labels } });
  const restricted = await review(object);
  expect(atob(restricted.patch)).not.toContain("NET_ADMIN");
  expect(restricted.warnings).toEqual([expect.stringContaining("level baseline forbids")]);
  const annotations = { "weir.mesh/settings": "{ subscribes: [orders] }" };
  expect(await review({ ...object, metadata: { ...metadata, annotations } })).toMatchObject({
    allowed: false,
    status: { message: expect.stringContaining("subscribes") },
  });
  server.stop();
  expect(await review(object)).toMatchObject({ allowed: false, status: { code: 503 } });
  const named = { "weir.mesh/service": "web", "weir.mesh/port": "80" };
  expect(await review({ ...object, metadata: { ...metadata, annotations: named } })).toMatchObject({
    allowed: false,
    status: { code: 503, message: expect.stringContaining("Pod Security level") },
  });
  expect((await post("{")).status).toBe(400);
  expect((await post(" ".repeat(4 * 2 ** 20))).status).toBe(413);
});

test.each([
  [{ webhook: "127.0.0.1:9443" }, "--webhook needs --image"],
  [{ agentResources: "{ limits: { cpu: many } }" }, "must be a quantity"],
  [{ agentResources: "{ limits: [" }, "agent-resources"],
  [{ agentVolume: "none" }, "has no effect without --webhook"],
  [{ webhookKey: "key.pem" }, "has no effect without --webhook"],
])("the Kubernetes controller rejects the invalid settings %j", (flags, message) => {
  expect(() => controllerConfigFrom({ flags, env: {} })).toThrow(message);
});
