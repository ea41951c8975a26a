import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "nats";
import { expect, test } from "vitest";
import { findProgram, NATS_SERVER, OLD_NATS_SERVER } from "../../../scripts/pinned-programs.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { startCluster } from "../harness/cluster.ts";
import { waitForMetaGroup, withNatsDiagnostics } from "../harness/nats-meta-group.ts";
import { buildRunOutcome } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";

const LIMIT_MS = 120_000;
const STREAM = "KV_weir-weir-policies";

/** Reads JetStream itself, because a replica's local copy could hide a loss. Rejects until all copies are current. */
async function storedMessages(servers: string) {
  const connection = await connect({ servers });
  try {
    const { streams } = await connection.jetstreamManager();
    const { state, cluster } = await streams.info(STREAM, { subjects_filter: ">" });
    expect(cluster?.replicas?.map(({ current }) => current)).toEqual([true, true]);
    const subjects = Object.keys(state.subjects ?? {}).filter((name) => name.includes("service-"));
    const messages = await Promise.all(
      subjects.map((name) => streams.getMessage(STREAM, { last_by_subj: name })),
    );
    return messages.sort((a, b) => a.seq - b.seq).map((one) => `${one.seq} ${one.string()}`);
  } finally {
    await connection.close();
  }
}

test
  .skipIf(![NATS_SERVER, OLD_NATS_SERVER].every((program) => findProgram(program)))
  .each(["one at a time", "all at once"])(
  "resources survive upgrading the NATS servers from 2.10 %s",
  async (order) => {
    await Stage.run(
      () => undefined,
      async (stage) => {
        const { nats, addresses } = await startCluster(stage, {
          natsServers: 3,
          args: ["--policy-copies", "3"],
          natsProgram: OLD_NATS_SERVER,
          settleAfter: "1s",
        });
        const weir = (...args: string[]) => stage.command([...args, "--server", `${addresses}`]);
        let stored: string[] = [];
        const addResource = async () => {
          const route = `kind: Route\nname: service-${stored.length}\nspec: { rules: [{ timeout: 3s }] }\n`;
          writeFileSync(join(stage.directory, "route.yaml"), route);
          await waitUntil(
            "a change is accepted",
            async () => {
              const { exit, stderr } = await weir("apply", "-f", "route.yaml");
              if (exit !== 0) throw new Error(`weir apply ended with ${exit}: ${stderr}`);
              return true;
            },
            { timeoutMs: LIMIT_MS },
          );
          const now = await waitUntil(
            "all copies are current",
            () => storedMessages(`${nats[0]?.url}`),
            { timeoutMs: LIMIT_MS },
          );
          expect(now).toEqual([...stored, expect.any(String)]);
          stored = now;
        };
        const findings = async () => (await weir("check")).stdout;
        await withNatsDiagnostics(nats, async () => {
          await addResource();
          expect(await findings()).toContain("Version 2.10.27 has known defects");
          for (const group of order === "all at once" ? [nats] : nats.map((server) => [server])) {
            // The rolling upgrade follows docs/tasks/upgrading.md. "all at once" kills the servers, to cover crash
            // recovery.
            await Promise.all(
              group.map((server) => (group === nats ? server.kill() : server.shutDown())),
            );
            await Promise.all(group.map((server) => server.start(NATS_SERVER)));
            await waitForMetaGroup(nats, LIMIT_MS);
            await addResource();
          }
          await waitUntil(async () => expect(await findings()).not.toContain("has known defects"), {
            timeoutMs: LIMIT_MS,
          });
          for (const address of addresses) {
            const listed = async () =>
              (await stage.command(["get", "--server", address])).stdout.match(/service-\d/g);
            await waitUntil(async () => expect(await listed()).toHaveLength(stored.length), {
              timeoutMs: LIMIT_MS,
            });
          }
        });
        return buildRunOutcome("nats-upgrade", {}, []);
      },
    );
  },
);
