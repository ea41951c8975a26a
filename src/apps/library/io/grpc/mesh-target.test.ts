import type { experimental } from "@grpc/grpc-js";
import { expect, test } from "vitest";
import { authorityOf, parseMeshTarget } from "./mesh-target.ts";

/** Builds a URI in the form that gRPC's `parseUri` returns. */
function uri(authority: string | undefined, path: string): experimental.GrpcUri {
  return authority === undefined ? { scheme: "weir", path } : { scheme: "weir", authority, path };
}

test.each([
  { authority: undefined, path: "orders", names: [undefined, undefined, "orders"] },
  { authority: undefined, path: "shop/orders", names: [undefined, "shop", "orders"] },
  { authority: "", path: "orders", names: [undefined, undefined, "orders"] },
  { authority: "eu", path: "orders", names: ["eu", undefined, "orders"] },
  { authority: "eu", path: "shop/orders", names: ["eu", "shop", "orders"] },
])(
  "a gRPC target with authority $authority and path $path yields the mesh, namespace and service $names",
  ({ authority, path, names }) => {
    const [mesh, namespace, service] = names;
    expect(parseMeshTarget(uri(authority, path))).toEqual({ mesh, namespace, service });
  },
);

test.each(["", "Orders", "orders:80", "//orders", "/orders", "orders/", "a/b/c", "-a"])(
  "the target path '%s' is rejected as invalid",
  (path) => {
    expect(() => parseMeshTarget(uri(undefined, path))).toThrow(
      expect.objectContaining({ code: "INVALID_ARGUMENT", message: expect.stringContaining(path) }),
    );
  },
);

test("a target's authority is the same host name that HTTP clients use", () => {
  expect(authorityOf(parseMeshTarget(uri("eu", "orders")))).toBe("orders.weir");
  expect(authorityOf(parseMeshTarget(uri(undefined, "shop/orders")))).toBe("orders.shop.weir");
});
