import type { ControlPlaneOptions } from "../../../src/apps/control-plane/assemble.ts";
import type { ServiceKey } from "../../../src/shared/core/names.ts";
import type { ClusterTrust, SecurityMode } from "../../../src/shared/core/trust.ts";
import type { Principal } from "../../../src/shared/listener/authorizer.ts";
import { aControlPlane, quietLog } from "../control-plane/control-plane.ts";
import { FakeClock } from "../determinism/fake-clock.ts";

/**
 * Builds a new principal, as listeners do for each request.
 * @param name an identity such as `operator/a` or `anonymous`, or a service list such as `shop/cart,shop/pay`
 */
export function aCaller(name: string, peer = "127.0.0.1:1"): Principal {
  if (!name.includes("/")) return { name, peer };
  if (/^(operator|reader|replica)\//.test(name)) return { name: `spiffe://weir/${name}`, peer };
  const services = name.split(",") as ServiceKey[];
  const id = `spiffe://weir/ns/${services[0]?.replace("/", "/svc/")}`;
  return { name: id, peer, holder: "token.key", services };
}

/** Starts a replica of a cluster with identities, on a fake clock. */
export function aSecuredControlPlane(mode: SecurityMode, more: Partial<ControlPlaneOptions> = {}) {
  const clock = new FakeClock();
  let trust: ClusterTrust = { trustDomain: "weir", version: 1, roots: "", mode, revoked: [] };
  const audit: Record<string, unknown>[] = [];
  const note = (fields: object) => void ("audit" in fields && audit.push(fields));
  const log = { ...quietLog, info: note, warn: note };
  const plane = aControlPlane(clock, { trust: () => trust, log, ...more });
  clock.advance(10);
  return {
    plane,
    clock,
    audit,
    setMode(next: SecurityMode) {
      trust = { ...trust, mode: next };
      clock.advance(600);
    },
    async apply(spec: object, { by = "operator/a", kind = "Rights", name = "main" } = {}) {
      const wanted = { kind, namespace: "default", name, etag: "", source: "" };
      const change = { isValidateOnly: false, requestId: "" };
      const all = [{ ...wanted, spec: JSON.stringify(spec) }];
      await plane.access.resources.apply(aCaller(by), all, change);
      clock.advance(600);
    },
  };
}
