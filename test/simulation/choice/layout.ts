import { hasBackup, isTcp, type Scenario } from "./scenario.ts";

export const MAIN_PORT = 80;
export const OTHER_PORT = 81;

export interface Place {
  readonly id: string;
  /** The configuration sends no ordinary request to an `excluded` instance. */
  readonly role: "primary" | "backup" | "excluded";
  readonly service: string;
  readonly version: string;
  readonly priority: number;
  readonly isAffected: boolean;
}

export function placesOf(scenario: Scenario): Place[] {
  const { layout, primaries, affected, isEverywhere } = scenario;
  const places = Array.from(
    { length: primaries },
    (_, i): Place => ({
      id: `p${i}`,
      role: "primary",
      service: "orders",
      version: "v1",
      priority: 0,
      isAffected: i < affected,
    }),
  );
  if (layout === "equals") return places;
  const role = hasBackup(scenario) ? "backup" : "excluded";
  const last: Place = {
    id: role,
    role,
    service: layout === "fallback-service" ? "standby" : "orders",
    version: layout === "backup" ? "v1" : "v2",
    priority: layout === "backup" ? 1 : 0,
    isAffected: isEverywhere,
  };
  const { secondBackup: priority } = scenario;
  return places.concat(priority === undefined ? [] : { ...last, id: "second", priority }, last);
}

/** Returns the spec of the Route of `orders`, if the layout has one. */
export function routeOf({ layout, seed, traffic }: Scenario): object | undefined {
  const v1 = { subset: { version: "v1" } };
  const v2 = { subset: { version: "v2" } };
  const split = (...backends: object[]): object =>
    seed % 2 === 0 || isTcp({ traffic }) ? { backends } : { rules: [{ backends }] };
  switch (layout) {
    case "fallback-service":
      return {
        rules: [{ backends: [{ service: "orders" }, { service: "standby", fallback: true }] }],
      };
    case "fallback-subset":
      return split(v1, { ...v2, fallback: true });
    case "weight-0":
      return split(v1, { ...v2, weight: 0 });
    case "mirror-only":
      return { rules: [{ backends: [v1], mirror: { ...v2, percent: 20 } }] };
    case "other-rule":
      return {
        rules: [{ matches: [{ headers: { beta: "1" } }], backends: [v2] }, { backends: [v1] }],
      };
    case "other-port":
      return { rules: [{ backends: [{ port: "main" }] }] };
    default:
      return undefined;
  }
}

/** In the layout `other-port`, the default port is the wrong one, and the excluded instance has no other. */
export function portsOf({ layout }: Scenario, { role }: Place): { name: string; port: number }[] {
  const main = { name: "main", port: MAIN_PORT };
  const other = { name: "admin", port: OTHER_PORT };
  if (layout !== "other-port") return [main];
  return role === "excluded" ? [other] : [other, main];
}
