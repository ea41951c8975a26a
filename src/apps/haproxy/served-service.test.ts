import { expect, test, vi } from "vitest";
import { anInstance } from "../../../test/support/registry/builders.ts";
import { HaproxyServiceSync } from "./served-service.ts";

test.each([
  ["https", "check-ssl", 1],
  ["https", "check ssl verify none", 0],
  ["http", "", 0],
])("an imported %s port with the options '%s' causes %i warnings", (name, serverOptions, count) => {
  const warn = vi.fn();
  const backend = { namespace: "default", service: "orders", backend: "orders" };
  const sync = new HaproxyServiceSync({ ...backend, port: undefined, serverOptions, onPoll() {} }, {
    haproxies: [],
    log: { warn },
  } as never);
  const instance = anInstance({
    ports: [{ name, port: 443, protocol: "tcp" }],
    metadata: new Map([["mirrored-from", "etcd:shop"]]),
  });
  for (const hash of [0n, 1n])
    sync.changed({} as never, [{ ...instance, state: "healthy", hash, operatorRevision: 0 }]);
  expect(warn).toHaveBeenCalledTimes(count);
});
