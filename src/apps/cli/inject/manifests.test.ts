import { expect, it } from "vitest";
import { parse } from "yaml";
import { agentConfigFrom } from "../../agent/config.ts";
import { findSurroundings, injectManifests } from "./manifests.ts";

const TARGET = { image: "weir:1", controlPlane: ["cp:7400"], pin: "p".repeat(43) };

const run = (text: string) => injectManifests({ path: "app.yaml", text }, TARGET);
const written = (text: string) => run(text).documents.join("---\n");

const DEPLOYMENT = `# The shop's orders.
kind: Deployment
metadata: { name: orders }
spec:
  template:
    metadata:
      annotations:
        weir.mesh/service: orders # and its account
        weir.mesh/settings: "subscribe: [stock]"
    spec:
      serviceAccountName: orders
      containers:
        - name: app
          ports: [{ containerPort: 8080 }]
          readinessProbe: { httpGet: { path: /ready, port: 8081 } }
      volumes:
        - { name: key, secret: { defaultMode: 0400, optional: yes } }
`;

const SERVICE = "kind: Service # stays\nmetadata: { name: orders }\n";

const POD = "{ spec: { containers: [{ name: app }] } }";

it("`weir inject` leaves unrelated YAML, such as comments and other objects, unchanged", () => {
  const once = written(`---\n${DEPLOYMENT}---\n${SERVICE}---\n`);
  for (const kept of [
    "# The shop's orders.",
    "# and its account",
    "0400",
    "yes",
    `---\n${SERVICE}`,
  ])
    expect(once).toContain(kept);
  expect(once).not.toMatch(/---\n---/);
  expect(written(once)).toBe(once);
});

it("`weir inject` writes settings that the agent accepts", () => {
  const [{ args }] = parse(written(DEPLOYMENT)).spec.template.spec.initContainers;
  const fileText = args[2].replaceAll("$(POD_IP)", "10.0.0.7").replaceAll(/\$\(\w+\)/g, "a");
  expect(agentConfigFrom({ flags: {}, env: {}, fileText })).toMatchObject({
    subscribe: [{ service: "stock" }],
    sidecar: { probes: [{ port: 8081, http: "/ready" }] },
    instances: [
      { inbound: "auto", otherProgramHost: "10.0.0.7", probe: { target: { followsPod: true } } },
    ],
  });
});

it.each([
  "{ kind: Pod, spec: { containers: [{ name: app }] } }",
  `{ kind: StatefulSet, spec: { template: ${POD} } }`,
  `{ kind: CronJob, spec: { jobTemplate: { spec: { template: ${POD} } } } }`,
  `{ kind: PodTemplate, template: ${POD} }`,
  `{ kind: List, items: [{ kind: Job, spec: { template: ${POD} } }] }`,
])("`weir inject` finds the pod spec in %s", (text) => {
  expect(written(text)).toContain("name: weir-agent");
  expect(run(text).notes).toEqual([expect.stringContaining("only calls others")]);
});

it("`weir inject` does not change a selector that shares a YAML anchor with the pod's labels", () => {
  const template = "{ metadata: { labels: *labels }, spec: { containers: [{ name: app }] } }";
  const { spec } = parse(written(`spec: { selector: &labels { app: a }, template: ${template} }`));
  expect(spec.selector).toEqual({ app: "a" });
  expect(spec.template.metadata.labels).toEqual({ app: "a", "weir.mesh/agent": "true" });
});

it("`weir inject` skips a pod that opts out with a label", () => {
  const text =
    'kind: Pod\nmetadata: { labels: { weir.mesh/agent: "false" } }\nspec: { containers: [] }\n';
  expect(written(text)).toBe(text);
});

it.each([
  ["a: [", "app.yaml: Flow sequence"],
  [
    DEPLOYMENT.replace("Name: orders", "Name: a.b"),
    "app.yaml: Deployment orders: its identity has",
  ],
  [DEPLOYMENT.replace("subscribe:", "subscribes:"), "did you mean subscribe?"],
  ["{ kind: Pod, spec: { containers: [null] } }", "spec.containers.0: must be a mapping"],
])("an error of `weir inject` names the file and the cause", (text, message) => {
  expect(() => run(text)).toThrow(message);
});

it("`weir inject` removes its init container once the input shows that Pod Security would reject it", () => {
  const once = written(DEPLOYMENT.replace("name: orders }", "name: orders, namespace: shop }"));
  expect(once).toContain("NET_ADMIN");
  const labels = "{ pod-security.kubernetes.io/enforce: restricted }";
  const text = `{ kind: Namespace, metadata: { name: shop, labels: ${labels} } }\n---\n${once}`;
  const target = { ...TARGET, ...findSurroundings([text]) };
  const { documents, notes } = injectManifests({ path: "app.yaml", text }, target);
  expect(documents.join()).not.toContain("weir-capture");
  expect(notes.at(-1)).toContain("listen only on 127.0.0.1");
});
