import { expect, test } from "vitest";
import { OTHER_OPERATION } from "../../shared/core/operation.ts";
import { operationOf } from "./operation.ts";

test.each([
  ["/", "/"],
  ["/orders/7?token=secret", "/orders/:id"],
  ["/api/v1beta1/oauth2/s3/", "/api/v1beta1/oauth2/s3/"],
  ["/users/123e4567-e89b-12d3-a456-426614174000/cart", "/users/:id/cart"],
  ["/blobs/deadbeefcafebabe0deadbeef", "/blobs/:id"],
  ["/orders/ORD-2026", "/orders/:id"],
  ["/orders/ab123", "/orders/:id"],
  ["/users/ann@example.com", "/users/:id"],
  ["/reset/qXwErTyUiOpAsDfGhJkL", "/reset/:id"],
  ["/search/caf%C3%A9", "/search/:id"],
  ["/a/\u001b[2J", "/a/:id"],
  [
    "/twirp/acme.orders.v1.OrderService/GetOrderById",
    "/twirp/acme.orders.v1.OrderService/GetOrderById",
  ],
  ["/a/b/c/d/e/f/g/h/i/j", "/a/b/c/d/e/f/g/h/*"],
])("a request for the path %s is counted under the operation %s", (path, folded) => {
  expect(operationOf("http", "GET", path)).toBe(`GET ${folded}`);
});

test("the operation name of a gRPC call is its service and method", () => {
  expect(operationOf("grpc", "POST", "/shop.v1.Orders/Get")).toBe("shop.v1.Orders/Get");
  expect(operationOf("tcp", "CONNECT", "")).toBe("");
  expect([
    operationOf("grpc", "POST", "/a b"),
    operationOf("http", "OPTIONS", "*"),
    operationOf("http", "get1", "/"),
    operationOf("http", "GET", `/${"a".repeat(60)}`.repeat(3)),
  ]).toEqual(Array(4).fill(OTHER_OPERATION));
});
