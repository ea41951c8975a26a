import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { WEIR_BUNDLE_PATH } from "../../support/programs/weir-process.ts";

const hasNftables = spawnSync("unshare", ["-rn", "nft", "add", "table", "inet", "t"]).status === 0;

/** The application and a stand-in for the inbound listener, each of which answers with its port. */
const SERVERS = `for (const port of [8080, 9090, 45001]) net.createServer((socket) => socket.end(String(port))).listen(port);
  setImmediate(() => fs.writeFileSync("listens", ""))`;

const CLIENT = `net.connect(process.argv[2], process.argv[1]).on("data", (text) => console.log(String(text))).on("error", ({ code }) => console.log(code))`;

test.skipIf(!hasNftables).each([
  ["10.9.0.2", "fd00::2"],
  ["fd00::2", "10.9.0.2"],
])(
  "in a pod at %s, `weir capture` leads other pods to the agent, and closes the address %s",
  (podIp, otherIp) => {
    const settings = JSON.stringify({
      directAccess: "blocked",
      sidecar: { host: podIp, port: 15_003, leaveFile: "/leave", inboundPorts: [45_001] },
      instances: [{ service: "orders", address: podIp, inbound: "auto", port: 8080 }],
    });
    const script = `unshare -n "$0" -e "$1" & pod=$!
    until [ -e listens ]; do sleep 0.1; done
    inside="nsenter -t $pod -n"
    ip link add node type veth peer name eth0 netns $pod
    ip address add 10.9.0.1/24 dev node; ip address add fd00::1/64 dev node nodad; ip link set node up
    $inside sh -c 'ip address add 10.9.0.2/24 dev eth0; ip address add fd00::2/64 dev eth0 nodad; ip link set eth0 up; ip link set lo up'
    $inside "$0" ${WEIR_BUNDLE_PATH} capture --config-text "$3" >/dev/null
    "$0" -e "$2" ${podIp} 8080; "$0" -e "$2" ${otherIp} 8080; "$0" -e "$2" ${podIp} 9090
    $inside "$0" -e "$2" ${podIp} 8080
    kill $pod; wait`;
    const args = ["-rn", "sh", "-c", script, process.execPath, SERVERS, CLIENT, settings];
    const options = { cwd: scratchFolder(), encoding: "utf8", timeout: 150_000 } as const;
    const { stdout, stderr } = spawnSync("unshare", args, options);
    expect(stdout.trim().split("\n"), stderr).toEqual(["45001", "ECONNREFUSED", "9090", "8080"]);
  },
);
