import { beforeEach, describe, expect, test } from "vitest";
import { FakeCli } from "../../../../test/support/cli/fake-cli.ts";
import { aStoredPolicy } from "../../../../test/support/cli/fake-policy-api.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import { MISSING_RESOURCE_ETAG } from "../../../shared/core/resource.ts";

let cli: FakeCli;
const orders = { namespace: "default", service: "orders", balancing: "peak_ewma" };

beforeEach(() => {
  cli = new FakeCli();
});

describe("weir policy apply", () => {
  test("`weir policy apply` applies every document of a file in order", async () => {
    cli.files.set(
      "p.yaml",
      "service: orders\nbalancing: random\n---\n- {service: carts, namespace: shop, balancing: peak_ewma}\n",
    );
    expect(await cli.run("policy apply -f p.yaml")).toBe(0);
    expect(cli.api.policies.calls).toEqual([
      'apply default/orders random "" process-1',
      'apply shop/carts peak_ewma "" process-1',
    ]);
    expect(cli.out).toContain("applied shop/carts: peak_ewma (revision 7)");
  });

  test.each([
    [
      "source_hash?hashOn=path&maxLoad=1.5",
      /gRPC's libraries, hashOn is ignored.*maxLoad is ignored.*Envoy before 1.37, hashOn/s,
    ],
    ["source_hash?hashOn=header:key-bin", /gRPC's libraries, hashOn is ignored/],
    [
      "adaptive?session=cookie:a&sessionDrain=1m",
      /gRPC for Go, Java, Node, session and sessionDrain are ignored/,
    ],
    [
      "adaptive?session=header:a",
      /gRPC's libraries, session is ignored.*Envoy, the session holds the instance's address/s,
    ],
    ["peak_ewma", /Envoy, peak_ewma becomes least_request/],
    [
      "weighted_round_robin",
      /^note: [^\n]*gRPC for Java, an instance that fails its calls is not ejected\s*$/,
    ],
  ])(
    "`weir policy apply` notes which features of the policy %s xDS clients lack",
    async (balancing, notes) => {
      cli.files.set("p.json", JSON.stringify({ service: "orders", balancing }));
      expect(await cli.run("policy apply -f p.json")).toBe(0);
      expect(cli.said).toMatch(notes);
    },
  );

  test("`weir policy apply` accepts the output of `weir policy get`, including its etag", async () => {
    cli.api.policies.present = [aStoredPolicy(orders)];
    await cli.run("policy get orders -o json");
    cli.files.set("p.json", cli.out);
    expect(await cli.run("policy apply -f p.json --dry-run")).toBe(0);
    expect(cli.api.policies.calls).toEqual(['apply default/orders peak_ewma "e-7" dry process-1']);
    cli.out = "";
    await cli.run("policy get orders");
    cli.files.set("p.yaml", cli.out);
    expect(await cli.run("policy apply -f p.yaml --etag none")).toBe(6);
  });

  test.each([
    ["balancing: fastest\nservice: orders", /balancing: "fastest" is unknown; use one of adaptive/],
    ["service: orders", /balancing: is missing/],
    ["service: Or ders\nbalancing: random", /service: "Or ders" is not allowed/],
    ["service: orders\nbalancin: random", /balancin: .*did you mean "balancing"/],
    ["service: orders\nbalancing: random\n---\nservice: carts", /p.yaml #2: balancing/],
    ["a: [", /p.yaml:1:5 is not YAML/],
    ["", /holds no policy/],
    ["- hello", /p.yaml: /],
  ])("`weir policy apply` rejects %j before connecting", async (text, message) => {
    cli.files.set("p.yaml", text);
    expect(await cli.run("policy apply -f p.yaml")).toBe(2);
    expect(cli.said).toMatch(message);
    expect(cli.connected).toEqual([]);
  });

  test("`weir policy apply` prints the server's warnings", async () => {
    cli.files.set("p.yaml", "service: orders\nbalancing: random");
    cli.api.policies.warning = "the server keeps no state";
    await cli.run("policy apply -f p.yaml");
    expect(cli.said).toContain("note: the server keeps no state");
  });
});

test("`weir policy list` and `weir policy history` print a table, or JSON with -o json", async () => {
  expect(await cli.run("policy list")).toBe(0);
  expect(cli.said).toContain("no policies");
  cli.api.policies.present = [
    aStoredPolicy(orders),
    aStoredPolicy(orders, { etag: "", revision: 6n }),
  ];
  await cli.run("policy list");
  expect(cli.out).toMatch(/default +orders +peak_ewma +7 +2023-11-14T22:13:20.000Z +ann/);
  await cli.run("policy history orders");
  expect(cli.out).toMatch(/6 +2023\S+ +ann +\(deleted\)/);
  cli.out = "";
  await cli.run("policy history orders -o json");
  expect(JSON.parse(cli.out)).toMatchObject({ revisions: [{ revision: 7 }, { deleted: true }] });
});

test("`weir policy delete` and `weir policy rollback` print what they changed", async () => {
  await cli.run("policy delete shop/carts --etag e-1");
  await cli.run("policy rollback orders 3");
  expect(cli.api.policies.calls).toEqual([
    'delete shop/carts "e-1" process-1',
    'rollback default/orders 3 "" process-1',
  ]);
  expect(cli.out).toContain("deleted the policy of shop/carts");
  expect(cli.out).toContain("rolled back default/orders: random");
  expect(await cli.run("policy rollback orders zero")).toBe(2);
});

test("`weir policy import` never replaces an existing policy", async () => {
  cli.kept = [orders, { ...orders, service: "carts" }];
  const applyResources: typeof cli.api.resources.applyResources = async ({ resources: [one] }) => {
    if (one?.name?.name === "orders" && one.etag === MISSING_RESOURCE_ETAG)
      throw new MeshError("ETAG_MISMATCH", "it exists");
    return { changes: [], warning: "" };
  };
  Object.assign(cli.api.resources, { applyResources });
  expect(await cli.run("policy import state/policies")).toBe(0);
  expect(cli.out).toContain("imported 1 policy from state/policies");
  expect(cli.said).toContain("default/orders has a policy already");
});

test("`weir policy delete --dry-run` does not claim a deletion", async () => {
  await cli.run("policy delete orders --dry-run");
  expect(cli.out).toBe("would delete the policy of default/orders\n");
});

test.each([
  ["delete orders", { deleted: true, dryRun: false }],
  ["delete orders --dry-run", { deleted: false, dryRun: true }],
  ["import state/policies", { dryRun: false }],
  ["import state/policies --dry-run", { dryRun: true }],
])("the JSON of `weir policy %s` has %j", async (line, fields) => {
  await cli.run(`policy ${line} -o json`);
  expect(JSON.parse(cli.out)).toMatchObject(fields);
});
