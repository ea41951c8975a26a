import { expect, test } from "vitest";
import type { Address } from "../../shared/core/instance.ts";
import { AllowedSockets } from "./allowed-sockets.ts";

const unix = (value: string): Address => ({ kind: "unix", value });

test.each([
  { settings: [], path: "/run/app.sock", isAllowed: false },
  { settings: ["/run/app.sock"], path: "/run/app.sock", isAllowed: true },
  { settings: ["/run/app.sock"], path: "/run/app.sock2", isAllowed: false },
  { settings: ["/run/apps"], path: "/run/apps/a.sock", isAllowed: false },
  { settings: ["/run/apps/"], path: "/run/apps/a.sock", isAllowed: true },
  { settings: ["/run/apps/"], path: "/run/apps/team/a.sock", isAllowed: true },
  { settings: ["/run/apps/"], path: "/run/apps2/a.sock", isAllowed: false },
  { settings: ["/run/apps/"], path: "/run/apps/../docker.sock", isAllowed: false },
  { settings: ["/run/apps/"], path: "/run/apps/team/../../docker.sock", isAllowed: false },
  { settings: ["/run/apps/"], path: "/run/apps/.hidden.sock", isAllowed: true },
  { settings: ["/"], path: "/any.sock", isAllowed: true },
])(
  "the Unix socket allowlist $settings is applied to the path $path (allowed: $isAllowed)",
  ({ settings, path, isAllowed }) => {
    expect(new AllowedSockets(settings).allows(unix(path))).toBe(isAllowed);
  },
);

test("the Unix socket allowlist accepts a local instance's socket once the socket is added", () => {
  const sockets = new AllowedSockets();
  expect(sockets.allows({ kind: "ip", value: "10.0.0.1" })).toBe(true);
  expect(sockets.add({ kind: "hostname", value: "db.local" })).toBe(false);
  expect(sockets.add(unix("/run/own.sock"))).toBe(true);
  expect(sockets.add(unix("/run/own.sock"))).toBe(false);
  expect(sockets.allows(unix("/run/own.sock"))).toBe(true);
});
