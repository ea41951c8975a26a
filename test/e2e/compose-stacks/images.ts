import { join } from "node:path";
import { repositoryFile } from "../../support/docs/text-fences.ts";
import type { Engine } from "./engine.ts";
import { runScript } from "./shell.ts";

const TARGETS = ["nginx", "postgres", "redis", "worker", "web", "checked-web"];

/** Builds on the engine in DOCKER_HOST, because the run's engine reaches no registry, and copies the images that differ. */
export async function provideImages(engine: Engine, needsWeir: boolean): Promise<void> {
  for (const target of TARGETS)
    await runScript(
      `docker build -q --build-arg DEBIAN_IMAGE --target ${target} -t weir-stacks/${target} .`,
      { cwd: join(import.meta.dirname, "images") },
    );
  const images = TARGETS.map((target) => `weir-stacks/${target}`);
  if (needsWeir) {
    const built = process.env["WEIR_IMAGE"];
    if (built === undefined)
      await runScript("docker compose -f weir.yaml build", {
        cwd: repositoryFile("examples/docker"),
      });
    images.push(built ?? "weir-mesh:local");
  }
  const changed: string[] = [];
  for (const image of images) {
    const inspect = `docker image inspect -f '{{.Id}}' ${image}`;
    if ((await runScript(inspect)) !== (await engine.run(`${inspect} || true`)))
      changed.push(image);
  }
  if (changed.length > 0)
    await runScript(`docker save ${changed.join(" ")} | docker -H unix://${engine.socket} load`);
}
