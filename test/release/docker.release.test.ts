import { execFileSync } from "node:child_process";
import { testRun } from "./long-run.ts";
import { DOCKER_ENGINE, programs, ROOT } from "./needs.ts";

const COMPOSE_PATH =
  '{{range .ClientInfo.Plugins}}{{if eq .Name "compose"}}{{.Path}}{{end}}{{end}}';

testRun("e2e compose", [DOCKER_ENGINE]);

testRun("e2e docker", [ROOT, DOCKER_ENGINE, ...programs("ip", "nft")]);

testRun("e2e closed", [ROOT, DOCKER_ENGINE, ...programs("ip", "nft", "curl")]);

testRun(
  "e2e compose-stacks",
  [ROOT, DOCKER_ENGINE, ...programs("dockerd", "nft", "curl", "traefik")],
  () => ({
    STACKS_COMPOSE:
      process.env["STACKS_COMPOSE"] ??
      execFileSync("docker", ["info", "--format", COMPOSE_PATH], { encoding: "utf8" }).trim(),
  }),
);
