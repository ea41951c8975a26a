import { readdirSync } from "node:fs";
import { join } from "node:path";
import { buildPackages } from "../e2e/systemd/artifacts.ts";
import { DEBIAN_PACKAGES } from "../e2e/transparent/transparent.ts";
import { repositoryFile } from "../support/docs/text-fences.ts";
import { PROPERTY_SEED } from "../support/harness/property-seed.ts";
import { scratchFolder } from "../support/harness/scratch-folder.ts";
import { testRun } from "./long-run.ts";
import { debianPackages, POSTGRES, programs, ROOT } from "./needs.ts";

const HOSTS = [ROOT, ...programs("ip")];

async function buildDeb(): Promise<Record<string, string>> {
  const folder = scratchFolder();
  await buildPackages(folder, repositoryFile(""), [`--out=${folder}`, "--format=deb"]);
  const deb = readdirSync(folder).find((file) => file.endsWith(".deb")) ?? "";
  return { WEIR_DEB: join(folder, deb) };
}

testRun("e2e three-machines", [...HOSTS, ...programs("go", "dpkg-deb")], buildDeb);

testRun("e2e external", [...HOSTS, POSTGRES, ...programs("nginx", "curl", "openssl")]);

testRun("e2e transparent", [ROOT, ...debianPackages(...DEBIAN_PACKAGES)]);

testRun("e2e application", [
  ...HOSTS,
  POSTGRES,
  ...programs("nft", "go", "mvn", "micromamba", "python3", "chromium"),
]);

testRun(`e2e incidents --seed ${PROPERTY_SEED}`, [...HOSTS, ...programs("nft", "iptables")]);

testRun(`e2e regions-upgrade --seed ${PROPERTY_SEED}`, [...HOSTS, ...programs("python3", "git")]);
