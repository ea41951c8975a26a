import { testRun } from "./long-run.ts";
import { CGROUPS_V1, type Need, programs, ROOT } from "./needs.ts";

const CLUSTER: Need[] = [
  ROOT,
  ...programs("ip"),
  ...(process.env["KUBERNETES_PROGRAMS"] === undefined ? programs("micromamba") : []),
];

testRun("test:conformance kubernetes-services", CLUSTER);

testRun("e2e gateway-api", [...CLUSTER, ...programs("go")]);

testRun("e2e gateway-conformance", [...CLUSTER, ...programs("go")]);

const REAL_NODES = [...CLUSTER, CGROUPS_V1, ...programs("apt-get", "nft", "jq")];

testRun("e2e kubernetes", REAL_NODES);

testRun("e2e kubernetes-rollouts", REAL_NODES);

testRun("e2e kubernetes-nodes", [...REAL_NODES, ...programs("go")]);
