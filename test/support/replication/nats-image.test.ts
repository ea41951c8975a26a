import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import versions from "../../../packaging/versions.json" with { type: "json" };
import { repositoryFile } from "../docs/text-fences.ts";

test.each([
  "docker-compose.yml",
  "packaging/compose/nats/Dockerfile",
  "packaging/helm/weir/values.yaml",
  "test/conformance/kubernetes/node/images.sh",
])("%s uses the NATS version pinned in packaging/versions.json", (path) => {
  const images = readFileSync(repositoryFile(path), "utf8").match(/\bnats:\d[\w.-]*/g);
  expect(images).toEqual([`nats:${versions.nats.version.slice(1)}-alpine`]);
});
