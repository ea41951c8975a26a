/** `npm run e2e -- systemd`: tests the lifecycle of a packaged cluster under a real systemd. See README.md. */

import { markedCodeBlocksIn } from "../../support/docs/text-fences.ts";
import { type SimulatedMachine, SimulatedNetwork } from "../cluster/network.ts";
import { buildRunOutcome, type RunOutcome } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";
import { buildArtifacts } from "./artifacts.ts";
import { Container } from "./container.ts";
import { GatewayLoad } from "./load.ts";
import { RunbookOperator } from "./operator.ts";

type Three = readonly [Container, Container, Container];

/** The test's machines. Of the three `machines`, the first two run a gateway, and the last two run the application. */
interface Site {
  readonly machines: Three;
  readonly spares: Three;
  readonly operator: RunbookOperator;
  readonly load: GatewayLoad;
}

const STATE = "/var/lib/weir-server";
const LOSE_DISK = `sudo systemctl stop weir-server; sudo find ${STATE} -mindepth 1 -delete`;
const SHOW_EXIT = "systemctl show weir-server -p ExecMainStatus -p ActiveState";
const ALL_ACTIVE = "! systemctl list-units 'weir-*' --state=failed,activating | grep weir-";

const PHASES = [
  install,
  upgrade,
  closePorts,
  restartOnlyInstance,
  reboot,
  cutPower,
  replaceMachine,
  rebuild,
  restore,
  restoreOntoNewMachines,
  handleTheft,
  uninstall,
];

/** Runs the phases in order, and stops at the first failed step. */
export function runSystemdScenario(say: (line: string) => void): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const whyNot = SimulatedNetwork.whyNot();
    if (whyNot !== undefined) throw new Error(whyNot);
    const artifacts = await buildArtifacts(stage);
    const network = SimulatedNetwork.create(stage, 6);
    const at = (n: number): Container =>
      new Container(stage, artifacts, `cp-${n}`, network.machines[n - 1] as SimulatedMachine);
    const [operator, load] = [
      new RunbookOperator(stage),
      new GatewayLoad((line) => stage.note(line)),
    ];
    const site: Site = {
      machines: [at(1), at(2), at(3)],
      spares: [at(4), at(5), at(6)],
      operator,
      load,
    };
    const wrong: string[] = [];
    try {
      for (const phase of PHASES) {
        stage.note(`phase ${phase.name}`);
        await phase(site);
      }
      for (const name of operator.unusedRunbooks) wrong.push(`the runbook ${name} did not run`);
    } catch (error) {
      wrong.push(String(error));
    }
    await load.stop();
    const [{ steps, lost }, { requests, failed }] = [operator, load];
    return buildRunOutcome(
      "systemd",
      { steps, wrong: wrong.length, requests, failed, lost: lost.size },
      [
        ...wrong,
        ...(failed > 0 ? [`${failed} requests failed`] : []),
        ...(lost.size > 0 ? [`the Routes ${[...lost]} were lost`] : []),
      ],
    );
  });
}

async function provision(
  operator: RunbookOperator,
  machines: Three,
  release: "old" | "new",
): Promise<void> {
  await Promise.all(
    machines.map(async (machine) => {
      await machine.boot();
      await operator.run(machine, `sudo apt-get install -y /packages/${release}/*.deb`);
    }),
  );
}

async function install({ machines, operator, load }: Site): Promise<void> {
  const [a, b, c] = machines;
  await provision(operator, machines, "old");
  await operator.follow("first-replica", [a]);
  await operator.follow("join", [b, c]);
  await operator.verify(machines);
  await operator.change(a, "edge");
  await operator.run(a, "weir token create --service orders --uses 2");
  await operator.follow("program", [b, c]);
  await operator.run(a, "weir token create --service edge --uses 2");
  await operator.follow("gateway", [a, b]);
  for (const gateway of [a, b]) {
    await operator.until(gateway, "curl -fsS http://127.0.0.1/", /orders/);
    load.start(gateway);
  }
}

async function upgrade({ machines, operator }: Site): Promise<void> {
  for (const machine of machines) {
    await operator.follow("upgrade", [machine]);
    await operator.run(machine, `curl -fsS http://127.0.0.1:7401/readyz; ${ALL_ACTIVE}`);
    await operator.run(machine, `stat -c '%F %U' ${STATE}`, /^directory weir-replica/);
    // Checks that no process still runs a binary of the old package.
    await operator.run(machine, "! sudo sh -c 'ls -l /proc/*/exe' | grep 'weir.*deleted'");
    await operator.verify(machines);
  }
  const [a] = machines;
  await operator.run(a, operator.runbook("inspect"), /requireCa +true +WEIR_REQUIRE_CA/);
  await operator.run(a, "sudo weir config gateway", /0\.0\.0\.0:80/);
  await operator.run(a, "sudo systemctl reload weir-server weir-gateway");
  await operator.run(a, "echo 'typo: 1' | sudo tee -a /etc/weir/gateway.yaml");
  await operator.run(
    a,
    "! sudo /opt/weir/bin/weir-restart-gateway",
    /previous process keeps running/,
  );
  await operator.run(a, "sudo sed -i /typo/d /etc/weir/gateway.yaml");
  // Reinstall, to also test an upgrade that starts from the current release's systemd units.
  await operator.run(a, `sudo apt-get reinstall -y /packages/new/*.deb; ${ALL_ACTIVE}`);
  await operator.verify(machines);
  await operator.follow("health", [a]);
  await operator.follow("diagnose", [a]);
}

/** The application listens on all addresses, and only the units' defaults keep other machines away from it. */
async function closePorts({ machines: [a, b], operator }: Site): Promise<void> {
  const direct = `curl -fsS --max-time 5 http://${b.ip}:8080/`;
  await operator.run(a, `weir security; ! ${direct}`, /^the mesh is strict/);
  await operator.run(b, "curl -fsS http://127.0.0.1:8080/", /orders/);
  await operator.run(a, "weir security permissive");
  await operator.until(a, direct, /orders/);
  await operator.run(a, `weir security strict --force; ! ${direct}`, /^the mesh is strict/);
  await operator.run(b, "sudo nft flush ruleset");
  await operator.until(a, `! ${direct}`);
}

/** A restart of the only instance must lose no request, and requests must fail at once after a stop. */
async function restartOnlyInstance({ machines, operator, load }: Site): Promise<void> {
  const [a, b, c] = machines;
  const unit = "weir-program@orders";
  const folder = `/run/systemd/system/${unit}.service.d`;
  const settings = operator.runbook("restart-signal");
  await operator.run(b, `sudo mkdir ${folder}; echo '${settings}' | sudo tee ${folder}/hold.conf`);
  await operator.run(b, `sudo systemctl daemon-reload; sudo systemctl restart ${unit}`);
  await operator.run(a, "weir endpoints orders --wait 2");
  await operator.run(c, `sudo systemctl stop ${unit}`);
  for (let i = 0; i < 3; i++) {
    await operator.run(b, `sudo systemctl restart ${unit}`);
    await operator.run(a, "curl -fsS http://127.0.0.1/", /orders/);
  }
  await load.without(machines, async () => {
    await operator.run(b, `sudo systemctl stop ${unit}`);
    await operator.run(a, "curl -si --max-time 5 http://127.0.0.1/", /^HTTP\S+ 503/);
    await Promise.all([b, c].map((one) => operator.run(one, `sudo systemctl start ${unit}`)));
    await operator.run(a, "weir endpoints orders --wait 2");
  });
}

async function reboot({ machines, operator, load }: Site): Promise<void> {
  for (const machine of machines) {
    await load.without([machine], () => machine.reboot());
    await operator.run(machine, ALL_ACTIVE);
    await operator.verify(machines);
  }
  await operator.run(machines[0], `! curl -fsS --max-time 5 http://${machines[1].ip}:8080/`);
}

/** Cuts power to all machines. The first machine to boot has no quorum, and must not enter a restart loop. */
async function cutPower({ machines, operator, load }: Site): Promise<void> {
  const [a, b, c] = machines;
  await load.without(machines, async () => {
    await Promise.all(machines.map((machine) => machine.cutPower()));
    await a.boot();
    await operator.run(a, `systemctl show weir-server -p NRestarts; ${ALL_ACTIVE}`, /=0/);
    await Promise.all([b.boot(), c.boot()]);
  });
  await operator.verify(machines);
}

async function replaceMachine({ machines, operator }: Site): Promise<void> {
  const [a, b] = machines;
  await operator.follow("revoke", [a]);
  await operator.until(b, SHOW_EXIT, /=78\n.*=failed/);
  await operator.run(b, "sudo journalctl -t weir-server -p warning -o cat", /^\{.*revoked/m);
  await operator.follow("rejoin", [b]);
  await operator.verify(machines);
}

async function rebuild({ machines, operator }: Site): Promise<void> {
  const [a, b, c] = machines;
  await Promise.all([b, c].map((machine) => operator.run(machine, LOSE_DISK)));
  await operator.follow("rebuild", [a], { ADDRESS: a.ip });
  await operator.run(c, `! sudo systemctl start weir-server && ${SHOW_EXIT}`, /=78\n.*=failed/);
  await operator.follow("rejoin", [b, c]);
  await operator.verify(machines);
}

async function backUp({ machines, operator }: Site): Promise<void> {
  await operator.run(machines[0], "rm -rf /backup/*");
  await operator.follow("backup", [machines[0]]);
  await operator.follow("save-identity", [machines[0]]);
}

async function restore(site: Site): Promise<void> {
  const { machines, operator } = site;
  const [a] = machines;
  await backUp(site);
  await Promise.all(machines.map((machine) => operator.run(machine, LOSE_DISK)));
  await operator.run(a, `! sudo systemctl start weir-server && ${SHOW_EXIT}`, /=64\n.*=failed/);
  for (const machine of machines)
    await operator.follow("restore", [machine], { "cp-1": machine.name });
  await operator.follow("start-restored", machines);
  await operator.until(a, operator.runbook("to-nats", { ADDRESS: a.ip }));
  await operator.verify(machines);
}

/** Restores the cluster onto spare machines, while the gateways and the application keep serving on the old ones. */
async function restoreOntoNewMachines(site: Site): Promise<void> {
  const { machines, spares, operator } = site;
  const [[a, b, c], [d, e, f]] = [machines, spares];
  await provision(operator, spares, "new");
  await backUp(site);
  await Promise.all(machines.map((machine) => operator.run(machine, LOSE_DISK)));
  await operator.run(d, operator.runbook("restore"), /--alone/);
  const values = { ADDRESS: d.ip };
  await operator.run(d, operator.runbook("rebuild", values), /systemctl enable/);
  await operator.follow("rejoin", [e, f]);
  await operator.verify(spares);
  await operator.follow("move-program", [b], values);
  await operator.follow("move-gateway", [a, b], values);
  await operator.follow("move-program", [c], values);
  await operator.run(d, "weir agents --all-replicas", /^(?=.*cp-1:)(?=.*cp-2:)(?=.*cp-3:)/s);
}

/** Follows the credential theft runbooks. The last one invalidates all certificates, so it runs without load. */
async function handleTheft({ spares, operator, load }: Site): Promise<void> {
  const [d, e] = spares;
  const runbooks = markedCodeBlocksIn("docs/tasks/security.md", "runbook");
  const follow = (name: string): Promise<string> => {
    const code = (runbooks.get(name) ?? "false")
      .replace("cp-2", e.name)
      .replace("weir init --state-dir /var/lib/weir", `sudo weir init --state-dir ${STATE}`);
    return operator.run(d, code);
  };
  await operator.run(
    d,
    'weir join "$(weir token create --role operator --name ann)" --identity ann',
  );
  await follow("holder");
  await operator.run(d, "! weir get --identity ann", /revoked/);
  await load.stop();
  await follow("theft");
  await operator.until(e, SHOW_EXIT, /=78\n.*=failed/);
  await operator.until(d, "weir token create --role replica");
  await operator.follow("rejoin", [e]);
  await operator.verify(spares);
}

/**
 * Uninstalls and reinstalls Weir. Also tests the systemd units that the cluster does not use: a standalone server, and
 * an agent without a control plane.
 */
async function uninstall({ machines: [, b], operator }: Site): Promise<void> {
  await operator.follow("uninstall", [b]);
  await operator.run(b, "! sudo nft list tables | grep weir");
  await operator.run(
    b,
    "! sudo find /etc/weir /var/lib /var/lib/private -maxdepth 1 -name 'weir*' | grep weir",
  );
  await operator.follow("upgrade", [b]);
  await operator.run(b, "test -d /etc/weir/programs; sudo touch /etc/weir/agent.yaml");
  await operator.run(b, "sudo systemctl start weir-agent; curl -fsS http://127.0.0.1:15000/ready");
  await operator.follow("restart", [b]);
  await operator.change(b, "standalone");
  await operator.follow("convert", [b]);
  await operator.until(b, "weir get", /standalone/);
}
