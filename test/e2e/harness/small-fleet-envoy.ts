import { EnvoyTestMesh } from "./envoy-fleet.ts";
import { buildRunOutcome } from "./scale.ts";
import { Stage } from "./stage.ts";

const CLIENTS = 20;
const REQUESTS_EACH = 50;

interface RequestCounts {
  readonly requests: number;
  readonly failed: number;
}

export async function runSmallFleetEnvoy(
  say: (line: string) => void = () => undefined,
): Promise<RequestCounts> {
  let counts: RequestCounts = { requests: 0, failed: 0 };
  await Stage.run(say, async (stage) => {
    const fleet = await EnvoyTestMesh.start(stage, ["app"]);
    counts = await sendAfterCrash(fleet, "app");
    const shortfalls = counts.failed === 0 ? [] : [`${counts.failed} requests failed`];
    return buildRunOutcome("small-fleet-envoy", { ...counts }, shortfalls);
  });
  return counts;
}

/**
 * Sends requests from 20 concurrent clients, half using POST, through Envoy while one of three registered instances is
 * dead.
 */
export async function sendAfterCrash(
  fleet: EnvoyTestMesh,
  service: string,
): Promise<RequestCounts> {
  const counts = { requests: 0, failed: 0 };
  const [crashed] = await fleet.join(service, ["a", "b", "c"]);
  await crashed?.crash();
  const client = async (_: unknown, index: number): Promise<void> => {
    for (let i = 0; i < REQUESTS_EACH; i++) {
      const response = await fleet
        .get(`/${service}`, {}, index % 2 === 0 ? "GET" : "POST")
        .catch(() => undefined);
      counts.requests += 1;
      if (response?.status !== 200) counts.failed += 1;
    }
  };
  await Promise.all(Array.from({ length: CLIENTS }, client));
  return counts;
}
