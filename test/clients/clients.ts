import { buildRunOutcome } from "../e2e/harness/scale.ts";
import { Stage } from "../e2e/harness/stage.ts";
import type { ClientUnderTest } from "./client.ts";
import { CONSUL_CLIENTS } from "./consul.ts";
import { DNS_CLIENTS } from "./dns.ts";
import { EUREKA_CLIENTS } from "./eureka.ts";
import { HTTP_SD_CLIENT } from "./http-sd.ts";
import { MIGRATION_TESTS } from "./migrate.ts";
import { MIRROR_CLIENTS } from "./mirror.ts";
import { NACOS_CLIENTS } from "./nacos.ts";

export const THIRD_PARTY_CLIENTS: readonly ClientUnderTest[] = [
  ...CONSUL_CLIENTS,
  ...EUREKA_CLIENTS,
  ...NACOS_CLIENTS,
  ...DNS_CLIENTS,
  HTTP_SD_CLIENT,
  ...MIRROR_CLIENTS,
  ...MIGRATION_TESTS,
];

/** Runs a client's test. @returns `ok`, or the error message */
export async function runClientTest(client: ClientUnderTest): Promise<string> {
  const note = (line: string): void => void process.stderr.write(`${client.name}: ${line}\n`);
  try {
    await Stage.run(note, async (stage) => {
      await client.run(stage);
      return buildRunOutcome(client.name, {}, []);
    });
    return "ok";
  } catch (error) {
    return String(error);
  }
}
