import { expect, test } from "vitest";
import { serviceKey } from "../../shared/core/names.ts";
import { AccessIndex } from "./access-index.ts";
import { type AccessSpec, readAccessSpec } from "./access-rules.ts";
import {
  deliveredAccess,
  type NamespaceException,
  withNamespaceAccess,
} from "./namespace-access.ts";

const ORDERS = serviceKey("shop", "orders");
const [WEB, STAGED, JOB, ANN] = [
  "spiffe://weir/ns/shop/svc/web",
  "spiffe://weir/ns/staging/svc/web",
  "spiffe://weir/ns/staging/svc/job",
  "spiffe://weir/operator/ann",
];
const CALLERS = [WEB, STAGED, JOB, ANN, ""];

function allowedBy(json: string): string[] {
  const { allow, audit } = readAccessSpec(json) ?? expect.unreachable();
  if (allow === undefined || audit) return CALLERS;
  const index = new AccessIndex(allow);
  return CALLERS.filter((id) => index.match(index.rulesFor(id, ORDERS), "GET", "/"));
}

test.each<[NamespaceException[] | undefined, string[]]>([
  [undefined, [WEB]],
  [[{ callers: ["staging/*"], services: ["geocoder"] }], [WEB]],
  [[{ callers: ["staging/*"], services: ["orders"] }], [WEB, STAGED, JOB]],
  [
    [{ callers: ["staging/job", ANN] }, { anonymous: true }],
    [WEB, JOB, ANN, ""],
  ],
])("a namespace with the exceptions %j admits %j", (exceptions, expected) => {
  const { ofNamespace } = deliveredAccess(withNamespaceAccess({ exceptions }, 1, ORDERS, []));
  expect(allowedBy(ofNamespace)).toEqual(expected);
});

test("an agent that reads only the kind Access admits exactly the callers that both resources admit", () => {
  const patterns = ["*", "web", "shop/web", "shop/*", "staging/*", "staging/web", WEB, JOB, ANN];
  const rules = [...patterns.map((one) => ({ callers: [one] })), { anonymous: true }];
  const specs: AccessSpec[] = [
    { mode: "strict" },
    { allow: [] },
    { allow: [], audit: true },
    { allow: [{ callers: ["*"], methods: ["PUT"] }] },
    ...rules.map((rule) => ({ allow: [rule] })),
  ];
  for (const own of specs) {
    for (const exception of rules) {
      const spec = JSON.stringify(own);
      const delivered = withNamespaceAccess({ exceptions: [exception] }, 2, ORDERS, [
        { kind: "Access", spec, revision: 1 },
      ]);
      const { ofService, ofNamespace } = deliveredAccess(delivered);
      const combined = delivered.find(({ kind }) => kind === "Access")?.spec ?? "";
      expect([ofService, readAccessSpec(combined)?.mode]).toEqual([spec, own.mode]);
      expect(allowedBy(combined), combined).toEqual(
        allowedBy(spec).filter((id) => allowedBy(ofNamespace).includes(id)),
      );
    }
  }
});
