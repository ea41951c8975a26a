/**
 * A mesh in which nothing happens, so no timer should tick for its services. The processes do not sample their
 * stalls, because that would take most of their CPU time.
 */
import { idleFor, type Scene } from "../row.ts";
import { Mesh } from "../setup/mesh.ts";

const ROUND_MS = 5_000;

export const IDLE: Scene<Mesh> = {
  name: "an idle mesh",
  async start(stage) {
    const mesh = await Mesh.fill(stage, await stage.product.startServer({}, false));
    await mesh.ensureAgent("agent", false);
    return mesh;
  },
  phases: [
    {
      rows: [
        {
          name: "idle_mesh",
          kind: "flat",
          serving: ["replica", "agent"],
          rhythm: idleFor(ROUND_MS),
          verify: (mesh) => mesh.untilKnownTo("agent"),
        },
      ],
    },
  ],
};
