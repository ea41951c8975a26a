import { expect, onTestFinished, test } from "vitest";
import { holderOfPod } from "../../../src/apps/control-plane/identity/io/enrolment/names.ts";
import { PodStates } from "../../../src/apps/control-plane/identity/io/kubernetes/pod-states.ts";
import { POD_KIND } from "../../../src/shared/kubernetes/core/pod-readiness.ts";
import { SERVICE_KIND } from "../../../src/shared/kubernetes/core/service-selector.ts";
import { tcpProber } from "../../../src/shared/probe/tcp-prober.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { aFakeApiServer } from "../../support/kubernetes/fake-api-server.ts";

async function aFixture(spec: object | undefined) {
  const server = await aFakeApiServer();
  const putPod = (name: string, color: string, whileSelected?: string) =>
    server.put(POD_KIND, {
      metadata: {
        namespace: "shop",
        name,
        labels: { "weir.mesh/agent": "true", color },
        annotations: {
          "weir.mesh/service": "site",
          ...(whileSelected && { "weir.mesh/while-selected": whileSelected }),
        },
      },
      spec: { containers: [] },
    }).metadata as { uid?: string };
  const putService = (spec: object) =>
    server.put(SERVICE_KIND, { metadata: { namespace: "shop", name: "site" }, spec });
  const pods = [
    putPod("named", "blue"),
    putPod("inferred", "blue", "true"),
    putPod("exempt", "blue", "false"),
  ];
  if (spec !== undefined) putService(spec);
  const states = new PodStates(server.client(), systemClock, tcpProber);
  onTestFinished(() => states.stop());
  const ask = ({ uid = "" }, known?: Parameters<PodStates["next"]>[1]) =>
    states.next(holderOfPod("shop/default", uid), known, new AbortController().signal);
  const all = async () =>
    (await Promise.all(pods.map((pod) => ask(pod)))).map((one) => one.current && one.state);
  await waitUntil(async () => expect(await all()).not.toContain(false));
  return { pods, putPod, putService, ask, all };
}

test("a pod gets no traffic while its Service does not select it, unless it opts out", async () => {
  const { pods, putPod, putService, ask, all } = await aFixture({ selector: { color: "blue" } });
  expect(await all()).toEqual(["ready", "ready", "ready"]);

  const waiting = ask(pods[1] ?? {}, await ask(pods[1] ?? {}));
  putService({ selector: { color: "green" } });
  expect((await waiting).detail).toBe("the Service site does not select the pod");
  expect(await all()).toEqual(["unselected", "unselected", "ready"]);
  putService({ selector: { color: "blue" } });
  await waitUntil(async () => expect(await all()).toEqual(["ready", "ready", "ready"]));
  putPod("named", "quarantine");
  await waitUntil(async () => expect(await all()).toEqual(["unselected", "ready", "ready"]));
});

test.each([
  ["no Service", undefined, ["ready", "ready", "ready"]],
  ["a Service without a selector, as for an export", {}, ["ready", "unselected", "ready"]],
  [
    "an ExternalName Service",
    { type: "ExternalName", externalName: "site.example" },
    ["unselected", "unselected", "ready"],
  ],
])("the states of a named, an inferred and an exempt pod with %s", async (_, spec, expected) => {
  const { all } = await aFixture(spec);
  expect(await all()).toEqual(expected);
});
