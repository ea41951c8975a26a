import { expect, test } from "vitest";
import { neededPermissions } from "./needed-rights.ts";

test.each([
  ["kubernetes", "services", "list watch"],
  ["kubernetes --export-services=shop/*", "services", "list watch create patch delete"],
  [
    "kubernetes --gateway-api --export-services shop/*",
    "services",
    "list watch create patch delete get",
  ],
  ["kubernetes --gateway-controller=a/b", "secrets", ""],
  ["server", "tokenreviews", ""],
  ["server --kubernetes-accounts", "tokenreviews", "create"],
])(
  "the permissions that `weir %s` needs for the Kubernetes resource %s are: %s",
  (args, on, expected) => {
    const rights = neededPermissions(args.split(" ")).filter(({ resource }) => resource === on);
    expect(rights.map(({ verb }) => verb).join(" ")).toBe(expected);
  },
);
