import { expect, test } from "vitest";
import { errorDetailFor, hasErrorCondition } from "./error-condition.ts";
import { MeshError } from "./mesh-error.ts";

const NOT_RENEWED = "the certificate of spiffe://weir/ns/default/svc/orders is not renewed";
const JOIN_AGAIN = "join again with a token of `weir token create`";

test.each([
  ["HOLDER_REVOKED", "UNAUTHENTICATED", `${NOT_RENEWED}: holder a1 was revoked; ${JOIN_AGAIN}`],
  ["ROOT_WITHDRAWN", "UNAUTHENTICATED", `${NOT_RENEWED}: its root was withdrawn; ${JOIN_AGAIN}`],
  [
    "EXPIRED_BEYOND_RENEWAL",
    "UNAUTHENTICATED",
    `${NOT_RENEWED}: it expired more than 30 days ago; ${JOIN_AGAIN}`,
  ],
  [
    "TOKEN_FOR_ANOTHER_IDENTITY",
    "INVALID_ARGUMENT",
    "the token is for another identity: a would replace b",
  ],
] as const)(
  "the error condition %s is recognised from the message text of an older replica",
  (condition, code, message) => {
    expect(hasErrorCondition(new MeshError(code, message), condition)).toBe(true);
  },
);

test("an error's explicit condition is used even if its message suggests another condition", () => {
  const detail = errorDetailFor("ROOT_WITHDRAWN");
  const error = new MeshError("UNAUTHENTICATED", "holder a1 was revoked", detail);
  expect(hasErrorCondition(error, "ROOT_WITHDRAWN")).toBe(true);
  expect(hasErrorCondition(error, "HOLDER_REVOKED")).toBe(false);
});

test("an error about a revoked replica is not mistaken for a revocation of the caller", () => {
  const error = new MeshError("STORAGE_FAILED", "this replica was revoked");
  expect(hasErrorCondition(error, "HOLDER_REVOKED")).toBe(false);
});
