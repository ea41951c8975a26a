import { expect, test } from "vitest";
import { quietLog } from "../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../test/support/determinism/fake-clock.ts";
import { waitUntil } from "../../../test/support/harness/wait-until.ts";
import { MeshHostDetector, type MeshHostDetectorOptions } from "./mesh-host-detector.ts";

function namesOf(
  isInPod: boolean,
  resolving: string[] | "down",
  services: Map<string, boolean | undefined>,
  known: MeshHostDetectorOptions["known"] = () => undefined,
  namespaces = ["shop"],
  isStrict = false,
) {
  const [clock, warnings] = [new FakeClock(), [] as string[]];
  const waits: number[] = [];
  const names = new MeshHostDetector({
    clock,
    isInPod,
    known,
    isStrict: () => isStrict,
    namespace: "shop",
    podNames: isInPod
      ? { domain: "k8s.example", namespaces, aliases: ["aliased.edge"] }
      : undefined,
    log: { ...quietLog, warn: (_, text) => void warnings.push(text) },
    resolver: {
      async addresses(name) {
        if (resolving !== "down" && resolving.includes(name)) return ["192.0.2.1"];
        throw Object.assign(new Error(name), {
          code: resolving === "down" ? "EAI_AGAIN" : "ENOTFOUND",
        });
      },
    },
    waitMs: { toGuess: 2_000, toFail: 15_000 },
    async exists({ namespace, service }, waitMs) {
      waits.push(waitMs);
      return services.get(`${namespace}/${service}`);
    },
  });
  return { names, clock, warnings, waits };
}

const SERVICES = new Map([
  ["shop/orders", true],
  ["shop/wiki", false],
  ["com/example", true],
  ["edge/web", true],
]);

test.each([
  { where: "on a machine", host: "orders:8080", isService: true },
  { where: "on a machine", host: "wiki", isService: true },
  { where: "on a machine", host: "web.edge", isService: false },
  { where: "in a pod", host: "orders:8080", isService: true },
  { where: "in a pod", host: "web.edge", isService: true },
  { where: "in a pod", host: "web.edge.svc.cluster.local:80", isService: true },
  { where: "in a pod", host: "web.edge.svc.k8s.example", isService: true },
  { where: "in a pod", host: "web.edge.svc.other.example", isService: false },
  { where: "in a pod", host: "wiki.shop.svc", isService: false },
  { where: "in a pod", host: "example.com", isService: false },
  { where: "in a pod", host: "web-0.web.edge.svc", isService: false },
])(
  "$where, the host $host is detected as a mesh service or not (mesh service: $isService)",
  async ({ where, host, isService }) => {
    const { names, warnings } = namesOf(where === "in a pod", ["web.edge.svc"], SERVICES);
    expect([await names.isService(host), warnings]).toEqual([isService, []]);
  },
);

test.each([
  { conditions: ["unselected", undefined], hasRoute: false, isService: true },
  { conditions: ["unselected"], hasRoute: false, isService: false },
  { conditions: [], hasRoute: false, isService: false },
  { conditions: [], hasRoute: true, isService: true },
])(
  "a Kubernetes Service is in the mesh if it has mesh pods or a Route (pods: $conditions, Route: $hasRoute, in mesh: $isService)",
  async ({ conditions, hasRoute, isService }) => {
    const loads = conditions.map((one) => ({
      endpoint: { metadata: new Map([["kubernetes.condition", one]]) },
    }));
    const known = () => ({ loads, settings: {}, rules: hasRoute ? {} : undefined }) as never;
    const { names } = namesOf(true, [], SERVICES, known);
    expect([await names.isService("orders"), names.isService("orders")]).toEqual([
      isService,
      isService,
    ]);
  },
);

test.each([
  ["80=8080 9090=9090", "orders", true],
  ["80=8080 9090=9090", "orders:9090", false],
  ["80=8080 9090=9090", "orders:7000", true],
  ["80=3000 9090=9090", "orders", true],
])(
  "with the Service's ports %s and a pod that registers 8080, %s is in the mesh: %s",
  async (ports, host, isService) => {
    const metadata = new Map([
      ["kubernetes.ports", ports],
      ["weir-ports", "8080"],
    ]);
    const known = () => ({ loads: [{ endpoint: { metadata } }], settings: {} }) as never;
    expect(await namesOf(true, [], SERVICES, known).names.isService(host)).toBe(isService);
  },
);

test.each([
  [["only=n2"], "healthy", true],
  [["only=n2 mixed=true"], "healthy", false],
  [["only=n2 mixed=true", "only=n1 mixed=true"], "healthy", true],
  [["mixed=true plain=z1 zones=z2"], "healthy", false],
  [["mixed=true plain=z1 zones=z1"], "healthy", true],
  [["mixed=true plain=z3 zones=z2"], "healthy", true],
  [["mixed=true"], "unhealthy", false],
  [["mixed=true"], "draining", false],
  [[""], "unhealthy", true],
  [[""], "draining", true],
])(
  "on the node n1, a Service whose pods %j are %s is in the mesh: %s",
  async (pods, state, isService) => {
    const loads = pods.map((one) => ({
      endpoint: { state, metadata: new Map([["kubernetes.traffic", one]]) },
    }));
    const known = () => ({ loads, settings: { place: { node: "n1", zone: "z1" } } }) as never;
    expect(await namesOf(true, [], SERVICES, known).names.isService("orders")).toBe(isService);
  },
);

test("a pod uses a Service's first instance at once, although it has cached that the mesh lacks the service", async () => {
  const loads: object[] = [];
  const { names } = namesOf(true, [], SERVICES, () => ({ loads, settings: {} }) as never);
  expect([await names.isService("wiki"), await names.isService("example.com")]).toEqual([
    false,
    false,
  ]);
  loads.push({ endpoint: { metadata: new Map() } });
  expect([names.isService("wiki"), names.isService("example.com")]).toEqual([true, false]);
});

test.each([
  [["edge"], "edge"],
  [["shop", "edge"], "edge"],
  [["shop", "other"], "shop"],
])(
  "with the search list %j, a short name leads to the namespace %s",
  async (namespaces, namespace) => {
    const { names } = namesOf(true, ["web.edge.svc"], SERVICES, undefined, namespaces);
    expect([await names.isService("web"), names.serviceOf("web")]).toEqual([
      namespace === "edge",
      { namespace, service: "web" },
    ]);
  },
);

test("a name in a pod's hostAliases is no mesh service", async () => {
  const services = new Map([["edge/aliased", true]]);
  expect(await namesOf(true, ["aliased.edge.svc"], services).names.isService("aliased.edge")).toBe(
    false,
  );
});

test("a call to a headless Service leaves the mesh for a port that only its pods have", async () => {
  const metadata = new Map([
    ["kubernetes.traffic", "headless=true"],
    ["kubernetes.ports", "81=8080 8080=8080"],
    ["weir-ports", "8080"],
  ]);
  const { names } = namesOf(
    true,
    [],
    SERVICES,
    () => ({ loads: [{ endpoint: { metadata } }], settings: {} }) as never,
  );
  const hosts = ["orders", "orders:81", "orders:8080", "orders:8081"];
  expect(await Promise.all(hosts.map((host) => names.isService(host)))).toEqual([
    true,
    true,
    true,
    false,
  ]);
});

test("while DNS is down, a pod's calls to NAME.NAMESPACE stay in the mesh", async () => {
  const { names } = namesOf(true, "down", SERVICES);
  expect([await names.isService("web.edge"), await names.isService("example.org")]).toEqual([
    true,
    false,
  ]);
});

test("a service name that also resolves in DNS bypasses the mesh, with one warning that suggests --upstream", async () => {
  const { names, clock, warnings } = namesOf(false, ["orders"], SERVICES);
  expect(await names.isService("orders:9100")).toBe(false);
  clock.advance(5_000);
  expect(names.isService("orders:9100")).toBe(false);
  await new Promise(setImmediate);
  expect(warnings).toEqual([expect.stringContaining("--upstream orders:9100")]);
});

test("on a machine, a name that nothing has yet stays in the mesh, until a host takes it", async () => {
  const hosts: string[] = [];
  const { names, clock } = namesOf(false, hosts, SERVICES);
  expect([await names.isService("wiki"), names.hasLeft("wiki")]).toEqual([true, false]);
  await new Promise(setImmediate);
  hosts.push("wiki");
  expect([await names.isService("wiki"), names.hasLeft("wiki")]).toEqual([false, true]);
  // A failure of DNS does not move a real host into the mesh.
  hosts.pop();
  clock.advance(5_000);
  void names.isService("wiki");
  await new Promise(setImmediate);
  expect(names.isService("wiki")).toBe(false);
});

test("requests in a tunnel to a name that nothing has yet share one lookup, which notices a new host", async () => {
  const hosts: string[] = [];
  const { names, clock, waits } = namesOf(false, hosts, SERVICES);
  const request = async (): Promise<boolean> => {
    const hasLeft = names.hasLeft("wiki");
    await new Promise(setImmediate);
    return hasLeft;
  };
  await names.isService("wiki");
  for (let i = 0; i < 5; i++) await request();
  expect(waits).toHaveLength(1);
  hosts.push("wiki");
  clock.advance(5_000);
  expect([await request(), await request()]).toEqual([false, true]);
});

test("while the control plane is down, a pod remembers which host names are mesh services", async () => {
  const services = new Map<string, boolean | undefined>(SERVICES);
  const { names, clock, warnings } = namesOf(true, [], services);
  await names.isService("orders");
  services.clear();
  clock.advance(5_000);
  void names.isService("orders");
  expect([await names.isService("cart"), names.isService("orders")]).toEqual([false, true]);
  expect(warnings).toEqual([expect.stringContaining("weir.mesh/upstream: cart:80")]);
  services.set("shop/cart", true);
  clock.advance(5_000);
  void names.isService("cart");
  await waitUntil(async () => expect(await names.isService("cart")).toBe(true));
});

test.for([
  [true, 15_000],
  [false, 2_000],
] as const)(
  "a pod waits longer for the control plane if it may not guess: %s",
  async ([isStrict, ms]) => {
    const { names, waits } = namesOf(true, [], new Map(), undefined, undefined, isStrict);
    await names.isService("orders");
    expect(waits).toEqual([ms]);
  },
);

test("in a strict mesh, a pod keeps what it knows during an outage, and guesses no other name", async () => {
  const services = new Map<string, boolean | undefined>(SERVICES);
  const { names, clock } = namesOf(true, ["cart.shop.svc"], services, undefined, undefined, true);
  const verdicts = (...hosts: string[]) => Promise.all(hosts.map((one) => names.isService(one)));
  await verdicts("orders", "wiki");
  services.clear();
  await verdicts(...Array.from({ length: 2_000 }, (_, i) => `site-${i}.org`));
  for (let review = 0; review < 2; review++) {
    clock.advance(5_000);
    expect(await verdicts("orders", "wiki", "example.org", "cart", "cart.shop")).toEqual([
      true,
      false,
      false,
      "unknown",
      "unknown",
    ]);
  }
  services.set("shop/cart", false);
  clock.advance(5_000);
  expect(await names.isService("cart")).toBe(false);
});
