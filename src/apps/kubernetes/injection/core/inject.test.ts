import { describe, expect, it } from "vitest";
import { reviewPod } from "./admission.ts";
import { injectAgent } from "./inject.ts";
import type { Container, Pod } from "./pod.ts";
import { SAFE_TO_EVICT_ANNOTATION } from "./pod-access.ts";

const TARGET = {
  image: "weir:1",
  controlPlane: ["cp:7400"],
  pin: "PIN",
  readYaml: JSON.parse,
  whyUnusable: () => undefined,
};

type Given = { annotations?: Record<string, string>; app?: Partial<Container>; spec?: object };

function aPod({ annotations = {}, app, spec }: Given = {}): Pod {
  const named = Object.entries({ service: "orders", ...annotations });
  return {
    metadata: {
      labels: { version: "v1", "weir.mesh/agent": "true" },
      annotations: Object.fromEntries(named.map(([key, value]) => [`weir.mesh/${key}`, value])),
    },
    spec: {
      serviceAccountName: "orders",
      containers: [{ name: "app", ports: [{ name: "web", containerPort: 8080 }], ...app }],
      ...spec,
    },
  };
}

function injected(pod: Pod, target: Parameters<typeof injectAgent>[1] = TARGET) {
  const result = JSON.parse(JSON.stringify(pod));
  const { edits, warnings } = injectAgent(pod, target);
  for (const { op, path, value } of edits) {
    const parent = path.slice(0, -1).reduce((node, step) => node[step], result);
    if (op === "remove") parent.splice(Number(path.at(-1)), 1);
    else if (op === "add" && Array.isArray(parent)) parent.splice(Number(path.at(-1)), 0, value);
    else parent[path.at(-1) ?? ""] = value;
  }
  const agent = result.spec.initContainers.find(({ name }: Container) => name === "weir-agent");
  const settings = JSON.parse(agent.args[2]);
  return { pod: result, agent, settings, app: result.spec.containers[0], warnings };
}

const CALLER = { spec: { containers: [{ name: "app" }] } };

describe("an injected pod", () => {
  it("an injected pod starts its other containers, including init containers, only when the agent is ready", () => {
    const { pod, agent } = injected(aPod({ spec: { initContainers: [{ name: "migrate" }] } }));
    expect(agent).toMatchObject({
      name: "weir-agent",
      startupProbe: { httpGet: { path: "/started" } },
    });
    expect(pod.spec.initContainers.at(-1).env).toContainEqual({
      name: "http_proxy",
      value: "http://127.0.0.1:15001",
    });
  });

  it("an injected pod drains before its program gets SIGTERM, for at most half the grace period", () => {
    const { agent, app, settings } = injected(aPod({ app: { lifecycle: {} } }));
    expect(agent.lifecycle.preStop.exec.command).toContain(settings.sidecar.leaveFile);
    expect(app.lifecycle.preStop.httpGet).toEqual({
      path: "/drained",
      port: settings.sidecar.port,
    });
    expect(settings.drainDeadline).toBe("15s");
  });

  it.each([
    [{ securityContext: { runAsUser: 5000 } }, 5000],
    [{ containers: [{ name: "app", securityContext: { runAsUser: 6000 } }] }, 6000],
    [{ securityContext: { runAsUser: 0 } }, 1000],
    [{ securityContext: { runAsUser: 5000 }, shareProcessNamespace: true }, 1000],
  ])("a pod with %j runs its agent as user %i", (spec, user) => {
    const { agent } = injected({ spec: { ...CALLER.spec, ...spec } });
    expect(agent.securityContext.runAsUser).toBe(user);
  });

  it("an injected pod can register the port of a native sidecar", () => {
    const ports = [{ name: "front", containerPort: 8081 }];
    const spec = { initContainers: [{ name: "proxy", restartPolicy: "Always", ports }] };
    const named = injected(aPod({ spec, annotations: { port: "front" } }));
    expect([named.settings.instances[0].ports[0].port, named.warnings]).toEqual([8081, []]);
    expect(injected(aPod({ spec })).warnings).toEqual([expect.stringContaining("port 8080")]);
  });

  it("a Job pod can complete, because the agent is a native sidecar and adds no hooks", () => {
    const { pod, agent, app, settings } = injected(CALLER);
    expect([agent.restartPolicy, pod.spec.containers.length]).toEqual(["Always", 1]);
    expect([app.lifecycle, agent.lifecycle, settings.instances]).toEqual([
      undefined,
      undefined,
      [],
    ]);
  });

  it("an injected pod registers its port and labels", () => {
    const { pod, agent, settings } = injected(aPod());
    expect(settings.instances[0].ports).toEqual([{ name: "web", port: 8080, protocol: "http1" }]);
    expect(settings.instances[0].metadata).toEqual({
      version: "v1",
      "kubernetes.pod": "$(POD_NAME)",
    });
    expect(agent.env).toContainEqual({ name: "WEIR_JOIN_PIN", value: "PIN" });
    expect(pod.spec.volumes[1].projected.sources).toMatchObject([
      { serviceAccountToken: { audience: "weir" } },
    ]);
  });

  it("an injected pod needs no token in a mesh without identities", () => {
    const { pod } = injected(aPod({ annotations: { service: "cart" } }), {
      ...TARGET,
      pin: undefined,
    });
    expect(pod.spec.volumes).toEqual([{ name: "weir-state", emptyDir: {} }]);
  });

  it.each([
    aPod(),
    CALLER,
    { ...CALLER, metadata: {} },
    aPod({ annotations: { upstream: "db:80,cart:8080", capture: "true" } }),
    aPod({ annotations: { upstream: "db:80" }, app: { envFrom: [{}] } }),
  ])("injecting a pod again changes nothing, unless the agent's image is new", (pod) => {
    const once = injected(pod).pod;
    expect(injected(once)).toMatchObject({ warnings: [] });
    expect(injected(once).pod).toEqual(once);
    expect(injected(once, { ...TARGET, image: "weir:2" }).agent.image).toBe("weir:2");
  });

  it("injection keeps a container's own proxy variables, no_proxy entries and preStop hook", () => {
    const names = ({ app }: { app: Container }) => app.env?.map(({ name }) => name);
    const own = injected(
      aPod({ app: { env: [{ name: "HTTP_PROXY" }], lifecycle: { preStop: {} } } }),
    );
    expect(names(own)).toEqual(["HTTP_PROXY", "WEIR_AGENT"]);
    expect(own.warnings).toEqual([expect.stringContaining("keeps its own preStop hook")]);
    expect(names(injected(aPod({ annotations: { proxy: "false" } })))).toEqual(["WEIR_AGENT"]);
    const { app } = injected(aPod({ app: { env: [{ name: "no_proxy", value: "db" }] } }));
    expect(app.env[0].value).toMatch(/^db,localhost,.*,\$\(KUBERNETES_SERVICE_HOST\),/);
  });

  it("injection reads additional ports and settings from annotations", () => {
    const ports = [
      { name: "grpc-api", containerPort: 9090 },
      { containerPort: 53, protocol: "UDP" },
    ];
    const maps = { instance: '{"weight":5}', settings: '{"workers":2}', resources: "{}" };
    const { agent, settings } = injected(
      aPod({ app: { ports }, annotations: { port: "grpc-api, 81", ...maps } }),
    );
    expect(settings).toMatchObject({ workers: 2, instances: [{ weight: 5 }] });
    expect(settings.instances[0].ports).toEqual([
      { name: "grpc-api", port: 9090, protocol: "grpc" },
      { name: "port-81", port: 81, protocol: "http1" },
    ]);
    expect(agent.resources).toEqual({});
  });

  it("the agent's state volume is marked as safe to evict for the cluster autoscaler", () => {
    const given = aPod();
    const annotations = { ...given.metadata?.annotations, [SAFE_TO_EVICT_ANNOTATION]: "cache" };
    const { pod } = injected({ ...given, metadata: { annotations } });
    expect(pod.metadata.annotations[SAFE_TO_EVICT_ANNOTATION]).toBe("cache,weir-state");
    const bare = injected(pod, { ...TARGET, agentVolume: "none" });
    expect(bare.pod.spec.volumes.map(({ name }: Container) => name)).toEqual(["weir-token"]);
    expect(bare.agent.securityContext.readOnlyRootFilesystem).toBe(false);
  });

  it("the version label is copied to instance metadata even when a pod has too many labels", () => {
    const many = Array.from({ length: 30 }, (_, i) => [`a${i}`, "x"]);
    const labels = { ...Object.fromEntries(many), version: "v2" };
    const { settings } = injected({ ...aPod(), metadata: { ...aPod().metadata, labels } });
    expect(settings.instances[0].metadata.version).toBe("v2");
  });

  const usual = { cpu: "50m", memory: "96Mi" };
  const same = { cpu: "250m", memory: "256Mi" };
  it.each([
    [{}, { requests: usual, limits: { memory: "512Mi" } }],
    [
      { requests: { cpu: "10m" }, limits: { cpu: 0.2 } },
      { requests: usual, limits: { cpu: "200m", memory: "512Mi" } },
    ],
    [{ limits: { cpu: "2", memory: "1Gi" } }, { requests: same, limits: same }],
  ])(
    "injecting the agent keeps the QoS class of a pod with the resources %j",
    (resources, expected) => {
      const pod = aPod({ app: { resources } });
      expect(injected(pod).agent.resources).toEqual(expected);
      expect(injected(pod, { ...TARGET, agentResources: {} }).agent.resources).toEqual({});
    },
  );

  const timing = { container: "app", interval: "10s", timeout: "1s", rise: 1, fall: 3 };
  const headers = { "user-agent": "kube-probe/1.30", accept: "*/*" };
  const httpHeaders = [
    { name: "Host", value: "a" },
    { name: "X-Key", value: "b" },
  ];
  it.each([
    [{ httpGet: { path: "ready", port: "web" } }, { http: "/ready", port: 8080, headers }],
    [
      { httpGet: { port: 81, scheme: "HTTPS", httpHeaders } },
      { http: "/", port: 81, tls: true, host: "a", headers: { ...headers, "x-key": "b" } },
    ],
    [
      { grpc: { port: 82 }, timeoutSeconds: 5, periodSeconds: 2, initialDelaySeconds: 7 },
      { grpc: "", port: 82, timeout: "5s", interval: "2s", delay: "7s" },
    ],
    [
      { tcpSocket: { port: 83 }, successThreshold: 2, failureThreshold: 6 },
      { port: 83, rise: 2, fall: 6 },
    ],
  ])("the agent gets a copy of the readiness probe %j", (readinessProbe, probe) => {
    const { settings, warnings } = injected(aPod({ app: { readinessProbe } }));
    expect([settings.sidecar.probes, warnings]).toEqual([[{ ...timing, ...probe }], []]);
  });

  it.each([{ app: { readinessProbe: {} } }, { spec: { readinessGates: [{}] } }])(
    "the agent of a pod with %j takes the pod's readiness from the kubelet",
    (given) => {
      const { settings, warnings } = injected(aPod(given));
      expect([settings.sidecar.needsKubelet, warnings]).toEqual([true, []]);
      expect(injected(aPod(given), { ...TARGET, pin: undefined }).warnings).toHaveLength(1);
    },
  );
});

describe("a pod with only the agent label", () => {
  const aService = (name: string, ports: object[], more = {}) => ({
    metadata: { name },
    spec: { selector: { app: "stock" }, ports, ...more },
  });
  const outcome = (services: ReturnType<typeof aService>[], app = {}, annotations = {}) => {
    const ports = [{ name: "api", containerPort: 9000 }];
    const spec = { containers: [{ name: "app", ports, ...app }] };
    const metadata = { labels: { app: "stock" }, annotations };
    const { pod, settings, warnings } = injected({ metadata, spec }, { ...TARGET, services });
    const [{ service = undefined, ports: [port] = [] } = {}] = settings.instances;
    expect(pod.metadata.annotations["weir.mesh/service"] || undefined).toBe(service);
    return service ? `${service} ${port.port} ${port.protocol}` : warnings.join();
  };
  const grpc = { name: "grpc", port: 80, targetPort: "api" };

  it("a pod without annotations registers as the Service that selects it", () => {
    const others = [
      aService("headless", [grpc], { clusterIP: "None" }),
      aService("cart", [grpc], { selector: { app: "cart" } }),
      aService("manual", [grpc], { selector: null }),
    ];
    const own = aService("stock", [grpc, { name: "metrics", port: 9090 }]);
    expect(outcome([...others, own])).toBe("stock 9000 grpc");
    const unnamed = [aService("stock", [{ port: 9000 }])];
    expect(outcome(unnamed, { readinessProbe: { httpGet: { port: "api" } } })).toBe(
      "stock 9000 http1",
    );
    expect(outcome([own], {}, { "weir.mesh/service": "" })).toBe("");
  });

  it.each([
    [[aService("a", [grpc]), aService("b", [grpc])], "the Services a, b select it"],
    [[aService("a", [grpc, { name: "http", port: 81 }])], "exactly one of its TCP ports"],
    [[aService("a", [{ port: 5432 }])], "nothing says what its port 5432 speaks"],
  ])(
    "a pod is not registered, and gets a warning, if its Services %j are ambiguous",
    (services, why) => {
      expect(outcome(services)).toContain(why);
    },
  );
});

it.each<[Given, string]>([
  [{ spec: { hostNetwork: true } }, "with hostNetwork"],
  [{ app: { ports: [{ containerPort: 15_001 }] } }, "the agent needs the port 15001"],
  [{ app: { ports: null } }, "declare 0 TCP ports"],
  [{ spec: { serviceAccountName: "a.b" } }, "service account, and a.b is none"],
  [{ spec: { os: { name: "windows" } } }, "only on Linux"],
  [{ annotations: { service: "a.b" } }, "is no name"],
  [{ annotations: { prot: "80" } }, "weir.mesh/prot is no annotation of pods"],
  [{ annotations: { port: "70000" } }, "neither a number nor a container's port"],
  [{ annotations: { protocol: "udp" } }, "is none of http1"],
  [{ annotations: { proxy: "no" } }, 'must be "true" or "false"'],
  [{ annotations: { settings: "{" } }, "weir.mesh/settings is no YAML"],
  [{ annotations: { settings: "[]" } }, "holds a map"],
  [{ annotations: { settings: '{"listen":"a:1"}' } }, "cannot set listen"],
])("injection rejects a pod with %j", (given, message) => {
  expect(() => injectAgent(aPod(given), TARGET)).toThrow(message);
});

describe("the webhook", () => {
  it("the webhook patches only pods that request an agent and have none", () => {
    expect(reviewPod(aPod(), TARGET).patch?.[0]?.path).toBe("/metadata/labels/weir.mesh~1agent");
    expect(reviewPod(CALLER, TARGET)).toEqual({ allowed: true });
    expect(reviewPod(injected(aPod()).pod, TARGET)).toEqual({ allowed: true });
  });

  it("the webhook rejects a pod whose injection fails, instead of admitting it without an agent", () => {
    const metadata = { ...aPod().metadata, annotations: { "weir.mesh/port": "80" } };
    expect(reviewPod({ ...CALLER, metadata }, TARGET)).toMatchObject({
      allowed: false,
      status: { message: expect.stringContaining("has no effect without") },
    });
  });
});

describe("a pod with upstreams", () => {
  const variable = (app: Container, name: string) =>
    app.env?.find((one) => one.name === name)?.value;

  it("injection adds a hostAlias for each upstream", () => {
    const given = aPod({ annotations: { upstream: "postgres:5432, web.edge:80" } });
    const { pod, settings } = injected(given, { ...TARGET, namespace: "shop" });
    expect(settings.upstream).toEqual(["postgres:5432", "web.edge:80"]);
    expect(pod.spec.hostAliases).toEqual([
      {
        ip: expect.stringMatching(/^127\./),
        hostnames: [
          "postgres.shop.svc.cluster.local",
          "postgres.shop.svc",
          "postgres.shop",
          "postgres",
        ],
      },
      {
        ip: expect.stringMatching(/^127\./),
        hostnames: ["web.edge.svc.cluster.local", "web.edge.svc", "web.edge"],
      },
    ]);
    expect(pod.spec.securityContext).toEqual({
      sysctls: [{ name: "net.ipv4.ip_unprivileged_port_start", value: "0" }],
    });
    expect(pod.spec.initContainers[0].name).toBe("weir-agent");
  });

  it("a pod does not call itself when an upstream has the same port as the pod", () => {
    const annotations = { upstream: "cart:8080" };
    const { pod, warnings } = injected(aPod({ annotations }));
    expect(pod.spec.hostAliases).toEqual([
      { ip: expect.stringMatching(/^239\./), hostnames: ["cart"] },
    ]);
    expect(warnings).toEqual([expect.stringContaining("weir.mesh/capture")]);
    expect(() => injected(aPod({ annotations: { ...annotations, proxy: "false" } }))).toThrow(
      "cart:8080",
    );
  });

  it("with traffic capture enabled, only the capture init container gets NET_ADMIN", () => {
    const { pod, agent, warnings } = injected(
      aPod({ annotations: { upstream: "cart:8080", capture: "true" } }),
    );
    expect(pod.spec.initContainers[0]).toMatchObject({
      args: ["capture", ...agent.args.slice(1)],
      securityContext: { capabilities: { add: ["NET_ADMIN"] } },
    });
    expect(agent.securityContext.capabilities).toEqual({ drop: ["ALL"] });
    expect([pod.spec.hostAliases[0].ip.slice(0, 4), warnings]).toEqual(["127.", []]);
  });

  it("a container with envFrom gets https_proxy only if the proxy annotation is true", () => {
    const app = { envFrom: [{}] };
    expect(variable(injected(aPod({ app })).app, "https_proxy")).toBeUndefined();
    expect(
      variable(injected(aPod({ app, annotations: { proxy: "true" } })).app, "https_proxy"),
    ).toBe("http://127.0.0.1:15001");
  });

  it("reinjection removes the cluster DNS suffixes that an earlier release added to no_proxy", () => {
    const value =
      "db,localhost,127.0.0.1,::1,169.254.169.254,metadata.google.internal,.svc,.cluster.local";
    const env = [
      { name: "http_proxy", value: "http://127.0.0.1:15001" },
      { name: "no_proxy", value },
    ];
    const fresh = injected(aPod({ app: { env: [{ name: "no_proxy", value: "db" }] } }));
    expect(variable(injected(aPod({ app: { env } })).app, "no_proxy")).toBe(
      variable(fresh.app, "no_proxy"),
    );
  });

  it.each([
    [{ upstream: "postgres" }, "weir.mesh/upstream: postgres is no upstream"],
    [{ capture: "yes" }, "weir.mesh/capture must be"],
    [{ settings: '{"upstream":[]}' }, "use weir.mesh/upstream"],
  ])("injection rejects the upstream annotations %j", (annotations, why) => {
    expect(() => injected(aPod({ annotations }))).toThrow(why);
  });
});

it("injection rejects refuseOutsideHosts if a container would bypass the agent", () => {
  const settings = '{"refuseOutsideHosts":true}';
  const app = { envFrom: [{ configMapRef: { name: "app" } }] };
  expect(() => injected(aPod({ app, annotations: { settings } }))).toThrow("not its https_proxy");
  expect(() => injected(aPod({ app, annotations: { settings, proxy: "true" } }))).not.toThrow();
});

it.each([
  [{ sessionAffinity: "ClientIP" }, "sessionAffinity"],
  [{ internalTrafficPolicy: "Local" }, "internalTrafficPolicy"],
  [{ trafficDistribution: "PreferClose" }, "trafficDistribution"],
  [{ publishNotReadyAddresses: true }, "publishNotReadyAddresses"],
  [{ sessionAffinity: "None", internalTrafficPolicy: "Cluster" }, undefined],
  [{ sessionAffinity: "ClientIP", clusterIP: "None" }, undefined],
])("without identities, injection leaves a Service with %j to Kubernetes", (settings, named) => {
  const spec = { ...settings, selector: { version: "v1" }, ports: [{ name: "http", port: 8080 }] };
  const secured = { ...TARGET, services: [{ metadata: { name: "orders" }, spec }] };
  const unsecured = { ...secured, pin: undefined };
  const unnamed = { ...aPod(), metadata: { labels: { version: "v1" } } };
  const warnings = named ? [expect.stringContaining(`does not follow ${named} of`)] : [];
  expect(injectAgent(unnamed, secured)).toMatchObject({ service: "orders", warnings: [] });
  expect(injectAgent(unnamed, unsecured)).toMatchObject({
    service: named ? undefined : "orders",
    warnings,
  });
  expect(injectAgent(aPod(), unsecured)).toMatchObject({ service: "orders", warnings });
});

it.each([
  [undefined, 45, "15s"],
  [120, 140, "20s"],
  [0, 0, "0s"],
])(
  "a grace period of %s s becomes %i s, so that the drain takes nothing from the application",
  (given, total, drain) => {
    const once = injected(aPod({ spec: { terminationGracePeriodSeconds: given } }));
    for (const { pod, settings } of [once, injected(once.pod)])
      expect([pod.spec.terminationGracePeriodSeconds, settings.drainDeadline]).toEqual([
        total,
        drain,
      ]);
    expect(injected(CALLER).pod.spec.terminationGracePeriodSeconds).toBeUndefined();
  },
);

it("injection warns of the calls that go around the mesh", () => {
  const services = ["orders", "orders-headless"].map((name) => ({
    metadata: { name },
    spec: { selector: { version: "v1" } },
  }));
  const app = { env: [{ name: "NO_PROXY", value: "corp.example,.svc" }] };
  expect(injected(aPod({ app }), { ...TARGET, services }).warnings).toEqual([
    expect.stringContaining("other Services (orders-headless) go around"),
    expect.stringContaining("names that end in .svc go around"),
  ]);
});

it.each([
  [{}, {}, "http1"],
  [{ appProtocol: "kubernetes.io/h2c" }, {}, "http2"],
  [{ name: "grpc" }, {}, "grpc"],
  [{ name: "grpc-web" }, {}, "http1"],
  [{ name: "https" }, {}, "tcp"],
  [{}, { readinessProbe: { httpGet: { port: "web", scheme: "HTTPS" } } }, "tcp"],
])(
  "a pod that names its service, with the Service port %j and %j, has the protocol %s",
  (port, app, protocol) => {
    const services = [
      {
        metadata: { name: "orders" },
        spec: { ports: [{ port: 443, targetPort: "web", ...port }] },
      },
    ];
    const { settings } = injected(aPod({ app }), { ...TARGET, services });
    expect(settings.instances[0].ports[0].protocol).toBe(protocol);
  },
);

it("the agent declares a fixed inbound port for each port of the service", () => {
  const { agent, settings } = injected(aPod({ annotations: { port: "8080,9000" } }));
  expect(agent.ports).toEqual([
    { name: "weir-8080", containerPort: 45_001 },
    { name: "weir-9000", containerPort: 45_003 },
  ]);
  expect(settings.sidecar.inboundPorts).toEqual([45_001, 45_003]);
  expect(injected(CALLER).agent.ports).toBeUndefined();
  const instance = '{"inbound":"none"}';
  expect(injected(aPod({ annotations: { instance } })).agent.ports).toBeUndefined();
  expect(() => injected(aPod({ annotations: { port: "45001" } }))).toThrow("needs the port 45001");
});

it.each([
  [{ dnsPolicy: "Default" }, "weir.weir.svc:7400", true],
  [{ dnsPolicy: "None", dnsConfig: { nameservers: ["192.0.2.1"] } }, "weir.weir.svc:7400", true],
  [{ dnsPolicy: "None", dnsConfig: { searches: ["cluster.local"] } }, "weir.weir.svc:7400", false],
  [
    { dnsPolicy: "Default", dnsConfig: { searches: ["cluster.local"] } },
    "weir.weir.svc:7400",
    true,
  ],
  [{ dnsPolicy: "Default" }, "192.0.2.7:7400", false],
  [{ dnsPolicy: "ClusterFirst" }, "weir.weir.svc:7400", false],
])(
  "injection of a pod with %j and the control plane %s is refused: %s",
  (spec, address, isRefused) => {
    const review = reviewPod(aPod({ spec }), { ...TARGET, controlPlane: [address] });
    expect(review.status?.message.includes("cannot resolve weir.weir.svc") ?? false).toBe(
      isRefused,
    );
  },
);

it.each([
  [["cluster.local"], undefined, "cluster.local"],
  [[], "corp.test", "corp.test"],
])(
  "with dnsPolicy: None, the searches %j and the domain %s, the agent needs no search list",
  (searches, clusterDomain, domain) => {
    const pod = aPod({ spec: { dnsPolicy: "None", dnsConfig: { searches } } });
    const { agent, settings } = injected(pod, {
      ...TARGET,
      controlPlane: ["weir.weir.svc:7400"],
      clusterDomain,
    });
    expect(agent.env).toContainEqual({
      name: "WEIR_CONTROL_PLANE",
      value: `weir.weir.svc.${domain}:7400`,
    });
    expect(settings.sidecar.clusterDomain).toBe(clusterDomain);
  },
);

it("an upstream's aliases include the cluster's own domain, at the same address", () => {
  const pod = aPod({ annotations: { upstream: "db:5432" } });
  const aliasesIn = (clusterDomain?: string) =>
    injected(pod, { ...TARGET, namespace: "shop", clusterDomain }).pod.spec.hostAliases;
  const [{ ip, hostnames }] = aliasesIn();
  expect(aliasesIn("corp.test")).toEqual([
    { ip, hostnames: [...hostnames, "db.shop.svc.corp.test"] },
  ]);
});

it.each([
  [0, {}, undefined],
  [0, { securityContext: { runAsUser: 5000 } }, 5000],
  [2000, {}, 2000],
])("with the pod user %i, a pod with %j runs its agent as %s", (podUser, spec, user) => {
  const { agent } = injected(aPod({ spec }), { ...TARGET, podUser });
  expect([agent.securityContext.runAsUser, agent.securityContext.runAsNonRoot]).toEqual([
    user,
    true,
  ]);
});

describe("the ports of a pod's service", () => {
  const namesOf = (pod: Pod) => pod.spec.initContainers?.map(({ name }) => name);
  const inNamespace = (level: string) => ({
    namespaceObject: {
      metadata: { name: "shop", labels: { "pod-security.kubernetes.io/enforce": level } },
    },
  });
  const httpGet = { path: "/healthz", port: "web" };
  const app = {
    startupProbe: { tcpSocket: { port: 8080 }, failureThreshold: 30 },
    readinessProbe: { grpc: { port: 8080, service: "orders" }, timeoutSeconds: 4 },
    livenessProbe: { httpGet },
    lifecycle: { postStart: { httpGet: { ...httpGet, path: "/warm?$(HOME)" } } },
  };

  it.each([
    [{}, {}, "blocked", 4, 0],
    [{}, inNamespace("privileged"), "blocked", 4, 0],
    [{}, inNamespace("baseline"), "open", 3, 1],
    [{}, inNamespace("restricted"), "open", 3, 1],
    [{}, { podUser: 0 }, "open", 3, 1],
    [{}, { ...inNamespace("restricted"), directAccess: "blocked" }, "blocked", 4, 0],
    [{}, { directAccess: "open" }, "open", 0, 0],
    [{}, { pin: undefined }, undefined, 0, 0],
    [{ "direct-access": "firewalled" }, { directAccess: "blocked" }, "firewalled", 0, 0],
    [{ instance: '{"inbound":"none"}' }, {}, "open", 0, 1],
  ] as const)(
    "with the annotations %j and the options %j, direct access is %s",
    (annotations, options, mode, forwarded, warningCount) => {
      const given = aPod({ annotations, app, spec: { initContainers: [{ name: "migrate" }] } });
      const { pod, settings, warnings } = injected(given, { ...TARGET, ...options });
      const capture = mode === "blocked" ? ["weir-capture"] : [];
      expect(namesOf(pod)).toEqual(["weir-agent", ...capture, "migrate"]);
      expect(settings.directAccess).toBe(mode);
      expect(settings.sidecar.forwarded ?? []).toHaveLength(forwarded);
      expect(warnings).toHaveLength(warningCount);
    },
  );

  it("a pod that only makes calls gets no privileged container", () => {
    expect(namesOf(injected(CALLER).pod)).toEqual(["weir-agent"]);
  });

  it("one container serves capture and the redirects, and exempts no address", () => {
    const annotations = { capture: "true" };
    const { pod, settings } = injected(aPod({ annotations }), { ...TARGET, pin: undefined });
    expect(namesOf(pod)).toEqual(["weir-capture", "weir-agent"]);
    expect([settings.directAccess, settings.captureAllow]).toEqual(["blocked", undefined]);
  });

  it("probes and hooks of those ports go through the agent, which gets their originals", () => {
    const { app: result, settings } = injected(aPod({ app }));
    const via = (field: string) => ({ httpGet: { path: `/app/app/${field}`, port: 15_003 } });
    expect(result).toMatchObject({
      startupProbe: { ...via("startupProbe"), failureThreshold: 30, timeoutSeconds: 2 },
      readinessProbe: { ...via("readinessProbe"), timeoutSeconds: 5 },
      lifecycle: { postStart: via("postStart") },
    });
    expect([result.startupProbe.tcpSocket, result.readinessProbe.grpc]).toEqual([
      undefined,
      undefined,
    ]);
    expect(settings.sidecar.forwarded).toMatchObject([
      { page: "/app/app/startupProbe", port: 8080, timeout: "1s" },
      { page: "/app/app/readinessProbe", grpc: "orders", timeout: "4s" },
      { page: "/app/app/livenessProbe", port: 8080, http: "/healthz" },
      { page: "/app/app/postStart", http: "/warm?$$(HOME)", isHook: true },
    ]);
  });

  it.each([{ httpGet: { port: 9090 } }, { httpGet: { ...httpGet, host: "192.0.2.1" } }, {}])(
    "the probe %j stays as it is",
    (livenessProbe) => {
      expect(injected(aPod({ app: { livenessProbe } })).app.livenessProbe).toEqual(livenessProbe);
    },
  );

  it("injection warns of a liveness probe that would not outlast a restart of the agent", () => {
    const livenessProbe = { httpGet, failureThreshold: 1 };
    expect(injected(aPod({ app: { livenessProbe } })).warnings).toEqual([
      expect.stringContaining("raise its failureThreshold"),
    ]);
  });

  const states = [
    {},
    { "direct-access": "open" },
    { capture: "true" },
    { port: "9090" },
    { service: "" },
  ];
  it.each(states.flatMap((from) => states.map((to) => [from, to])))(
    "injecting again after a change from %j to %j equals a first injection",
    (from, to) => {
      const front = {
        name: "front",
        restartPolicy: "Always",
        livenessProbe: { tcpSocket: { port: 8080 } },
      };
      const spec = { initContainers: [front] };
      const wanted = aPod({ annotations: to as Record<string, string>, app, spec });
      const former = injected(aPod({ annotations: from as Record<string, string>, app, spec })).pod;
      const parts = ({ pod, app: { lifecycle, ...rest } }: ReturnType<typeof injected>) => [
        pod.spec.initContainers,
        rest,
        lifecycle.postStart,
      ];
      expect(parts(injected({ ...former, metadata: wanted.metadata }))).toEqual(
        parts(injected(wanted)),
      );
    },
  );

  it.each([
    [{ "direct-access": "closed" }, "must be one of blocked, open, firewalled"],
    [{ "direct-access": "blocked", instance: '{"inbound":"none"}' }, "cannot be blocked"],
    [{ settings: '{"directAccess":"open"}' }, "use weir.mesh/direct-access"],
    [{ settings: '{"captureAllow":["10.0.0.0/8"]}' }, "cannot set captureAllow"],
  ])("injection rejects the annotations %j", (annotations, why) => {
    expect(() => injected(aPod({ annotations }))).toThrow(why);
  });
});
