import { seededRandom } from "../../support/determinism/seeded-random.ts";
import type { ConsulComparer, ConsulTestClient } from "./consul-side.ts";

const SEEDS = [1, 2, 3, 4];
const STEPS = 40;
const NAMES = ["web", "db"];

/** Applies seeded random changes, and compares all listings after each change. */
export async function sequenceProbes({ read, prepare }: ConsulComparer): Promise<void> {
  for (const seed of SEEDS) {
    const next = changes(seededRandom(seed));
    for (let step = 0; step < STEPS; step++) {
      const [path, body] = next();
      const responses = new Map<ConsulTestClient, string>();
      await prepare(async (side) => responses.set(side, await side.put(`agent/${path}`, body)));
      await read(`sequence/${seed}/${step} ${path}`, async (side) => ({
        // Deregistering an unknown ID is a documented difference, so ignore that response.
        response: path.includes("deregister") || responses.get(side),
        // Also ignore `ServiceTags` in checks, where Weir has a documented difference from Consul.
        checks: await side.get("agent/checks", "ServiceTags"),
        names: await side.get("catalog/services"),
        health: await Promise.all(
          NAMES.flatMap((name) =>
            ["", "?passing"].map((query) =>
              side.get(`health/service/${name}${query}`, "ServiceTags").then(withoutMaintenance),
            ),
          ),
        ),
      }));
    }
    await prepare((side) => side.clear());
  }
}

/** Weir omits instances in maintenance from the lists of addresses, which is a documented difference. */
function withoutMaintenance({ status, body }: { status: number; body: unknown }): object {
  const entries: unknown[] = Array.isArray(body) ? body : [];
  const isListed = (one: unknown): boolean => !JSON.stringify(one).includes("_service_maintenance");
  return { status, body: entries.filter(isListed) };
}

function changes(random: () => number): () => readonly [string, object?] {
  const oneOf = <T>(...choices: T[]): T => choices[Math.floor(random() * choices.length)] as T;
  const check = () => ({ TTL: "10m", Status: oneOf("passing", "warning", "critical") });
  return () => {
    const id = oneOf("a", "b", "c");
    const checkId = oneOf(`service:${id}`, `service:${id}:2`, `extra-${id}`);
    const service = {
      ID: id,
      Name: id === "c" ? "db" : "web",
      Address: "127.0.0.1",
      Port: oneOf(81, 81, 82),
      Tags: oneOf([], ["x"], ["x", "y"]),
      Checks: oneOf([], [check()], [check(), check()]),
    };
    return oneOf<readonly [string, object?]>(
      ["service/register", service],
      ["service/register", service],
      ["service/register?replace-existing-checks=true", service],
      [`service/deregister/${id}`],
      [`service/maintenance/${id}?enable=${oneOf(true, false)}&reason=work`],
      ["check/register", { ID: `extra-${id}`, Name: "extra", ServiceID: id, ...check() }],
      [`check/deregister/${checkId}`],
      [`check/${oneOf("pass", "warn", "fail")}/${checkId}?note=said`],
      [`check/update/${checkId}`, { Status: oneOf("passing", "critical"), Output: "updated" }],
    );
  };
}
