import { expect, it } from "vitest";
import { accountOf, roleAndNamesOfAccount } from "./accounts.ts";

const USER = { username: "system:serviceaccount:shop:orders" };
const REVIEWED = { authenticated: true, audiences: ["weir"], user: USER };
const RULES = ["weir/server=replica", "ci/viewer=reader"];

const inPod = (namespace: string, name: string) => ({
  namespace,
  name,
  pod: { name: "server-0", uid: "1" },
});

it("accountOf returns a TokenReview's service account, and the pod if the token is bound to one", () => {
  const extra = {
    "authentication.kubernetes.io/pod-name": ["server-0"],
    "authentication.kubernetes.io/pod-uid": ["1"],
  };
  expect(accountOf({ ...REVIEWED, user: { ...USER, extra } }, "weir")).toEqual(
    inPod("shop", "orders"),
  );
  expect(accountOf(REVIEWED, "weir").pod).toBeUndefined();
});

it.each([
  [{ error: "token has expired" }, "Kubernetes refused the token: token has expired"],
  [{}, "it gave no reason"],
  [{ authenticated: true, user: USER }, "not for the audience weir"],
  [{ ...REVIEWED, audiences: ["api"] }, "not for the audience weir"],
  [{ ...REVIEWED, user: { username: "alice" } }, "is no service account"],
])("accountOf rejects the TokenReview status %j", (status, message) => {
  expect(() => accountOf(status, "weir")).toThrow(message);
});

it.each([
  [inPod("shop", "orders"), "", { role: "service", names: ["shop/orders"] }],
  [inPod("ci", "view"), "", { role: "service", names: ["ci/view"] }],
  [inPod("ci", "viewer"), "", { role: "reader", names: ["ci.viewer"] }],
  [inPod("weir", "server"), "server-0", { role: "replica", names: [] }],
])(
  "the Kubernetes service account %j gets the role that the role rules specify",
  (account, replicaId, grant) => {
    expect(roleAndNamesOfAccount(account, RULES, replicaId)).toEqual(grant);
  },
);

it.each([
  [inPod("shop", "orders"), "server-0", "is no replica's"],
  [inPod("weir", "server"), "server-1", "whose --replica-id is their pod's name"],
  [inPod("weir", "server"), "", "is for replicas"],
  [inPod("shop", "orders.v2"), "", "cannot name a service"],
])(
  "the Kubernetes service account %j with the replica id %j is rejected",
  (account, replicaId, message) => {
    expect(() => roleAndNamesOfAccount(account, RULES, replicaId)).toThrow(message);
  },
);
