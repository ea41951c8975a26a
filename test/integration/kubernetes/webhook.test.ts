import { Agent, request } from "undici";
import { expect, onTestFinished, test } from "vitest";
import { controllerConfigFrom } from "../../../src/apps/kubernetes/config.ts";
import { openWebhook } from "../../../src/apps/kubernetes/injection/main.ts";
import { TestCa } from "../../support/certificates.ts";
import { quietLog } from "../../support/control-plane.ts";
import { freePort } from "../../support/free-port.ts";
import { scratchFolder } from "../../support/scratch-folder.ts";

test("the webhook patches a pod that has no name yet, and refuses what is no review", async () => {
  const ca = new TestCa(scratchFolder());
  const { cert: webhookCert, key: webhookKey } = ca.issue();
  const webhook = `127.0.0.1:${await freePort()}`;
  const flags = { webhook, webhookCert, webhookKey, image: "weir:1" };
  const ofPods = () => ({ controlPlane: ["cp:7400"], pin: "PIN" });
  onTestFinished(await openWebhook(controllerConfigFrom({ flags, env: {} }), ofPods, quietLog));
  const dispatcher = new Agent({ connect: { ca: ca.pem } });
  onTestFinished(() => dispatcher.destroy());
  const post = async (body: string) => {
    const response = await request(`https://${webhook}/`, { method: "POST", body, dispatcher });
    return { status: response.statusCode, text: await response.body.text() };
  };

  const metadata = { generateName: "web-", labels: { "weir.mesh/agent": "true" } };
  const object = { metadata, spec: { containers: [{ name: "app" }] } };
  const { response } = JSON.parse(
    (await post(JSON.stringify({ request: { uid: "1", object } }))).text,
  );
  expect(response).toMatchObject({ uid: "1", allowed: true, patchType: "JSONPatch" });
  expect(JSON.parse(atob(response.patch))).toContainEqual(
    expect.objectContaining({
      path: "/spec/initContainers",
      value: [expect.objectContaining({ image: "weir:1" })],
    }),
  );
  expect((await post("{")).status).toBe(400);
  expect((await post(" ".repeat(4 * 2 ** 20))).status).toBe(413);
});

test.each([
  [{ webhook: "127.0.0.1:9443" }, "--webhook needs --image"],
  [{ webhookKey: "key.pem" }, "has no effect without --webhook"],
])("the controller refuses the settings %j", (flags, message) => {
  expect(() => controllerConfigFrom({ flags, env: {} })).toThrow(message);
});
