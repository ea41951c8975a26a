import { beforeEach, describe, expect, test } from "vitest";
import { aClusterSummary } from "../../../../test/support/check/cluster.ts";
import { aNatsStoreState } from "../../../../test/support/check/facts.ts";
import { FakeCli } from "../../../../test/support/cli/fake-cli.ts";
import type { Finding } from "../../../api/finding.ts";
import { FINDING_RULES } from "../../../diagnosis/catalogue.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";

const AGENT = "127.0.0.1:15000";
const REFUSED = new MeshError("UNREACHABLE", "refused");

let cli: FakeCli;

beforeEach(() => {
  cli = new FakeCli();
  cli.api.state = { ...cli.api.state, softwareVersion: "1.2.3", wallMs: cli.clock.wallMs() };
  const checked = FINDING_RULES.map(({ id }) => id);
  cli.api.diagnosis = {
    ...cli.api.diagnosis,
    checked,
    serviceCount: 1,
    instanceCount: 2,
    agentCount: 1,
  };
  cli.probe.ports.set("127.0.0.1:7401", "http1");
  cli.probe.pages.set("127.0.0.1:7401/version", { status: 200, body: '{"version":"1.2.3"}' });
});

function aFinding(id: string, severity: Finding["severity"], more: Partial<Finding> = {}): Finding {
  return {
    id,
    severity,
    subject: "orders",
    what: "It fails.",
    why: "It matters.",
    fix: "weir stat",
    ...more,
  };
}

function replicaFinds(...findings: Finding[]): void {
  cli.api.diagnosis = { ...cli.api.diagnosis, findings };
}

test("weir check keeps the replica's incidents together, and prints each cause with whom it affects", async () => {
  const causedBy = { id: "service-errors", subject: "orders" };
  replicaFinds(
    aFinding("service-errors", "error", { affects: ["web"] }),
    aFinding("service-slow", "warning", { subject: "web", causedBy }),
    aFinding("service-empty", "warning"),
  );
  expect(await cli.run("check --agent 127.0.0.1:15100")).toBe(1);
  expect(cli.out).toContain("  also  affects web\nWARNING web: It fails. [service-slow]\n\nERROR");
  cli.out = "";
  await cli.run("check --agent 127.0.0.1:15100 -o json");
  expect(ids()).toEqual(["service-errors", "service-slow", "agent-unreachable", "service-empty"]);
  expect(json().findings.slice(0, 2)).toMatchObject([
    { affects: ["web"], causedBy: null },
    { affects: [], causedBy },
  ]);
});

test("weir check fails beside a replica that makes no diagnosis, and counts the mesh as not checked", async () => {
  cli.probe.ports.set("127.0.0.1:7400", "http2");
  cli.api.admin.diagnose = async () => {
    throw new MeshError("UNIMPLEMENTED", "no such method");
  };
  expect(await cli.run("check -o json")).toBe(1);
  expect(ids()).toEqual(["diagnosis-unavailable"]);
  expect(json().summary.notChecked).toContain("service-errors");
});

function setAgent(of: { isReady?: boolean; isConnected?: boolean } = {}): void {
  const { isReady = true, isConnected = true } = of;
  const json = (body: unknown) => ({ status: 200, body: JSON.stringify(body) });
  const controlPlane = { isConnected, address: "127.0.0.1:7400", replicaId: "one", problem: "" };
  cli.probe.ports.set(AGENT, "http1");
  cli.probe.ports.set("127.0.0.1:15001", "http1");
  const pages = {
    "/version": json({ name: "weir agent", id: "web-1", version: "1.2.3" }),
    "/ready": { status: isReady ? 200 : 503, body: isReady ? "ready\n" : "one\ntwo\n" },
    "/endpoints": json({ controlPlane, services: [{ service: "default/orders", origin: "live" }] }),
    "/instances": json({ instances: [] }),
    "/config": json([
      { name: "listen", value: "127.0.0.1:15001", source: "default" },
      { name: "tokenFile", source: "default" },
    ]),
    "/metrics": {
      status: 200,
      body: [
        'weir_agent_retries_total{service="default/orders"} 30',
        'weir_agent_retries_refused_total{service="default/orders"} 20',
      ].join("\n"),
    },
  };
  for (const [path, page] of Object.entries(pages)) cli.probe.pages.set(`${AGENT}${path}`, page);
}

const json = () => JSON.parse(cli.out);
const ids = () => json().findings.map(({ id }: { id: string }) => id);

describe("in a cluster", () => {
  const VARZ = "10.0.0.9:8222/varz";
  const varz = (of: object) => ({ status: 200, body: JSON.stringify({ server_id: "N", ...of }) });

  beforeEach(() => {
    const [self, other] = aClusterSummary().members.map((one) => ({
      ...one,
      softwareVersion: "1.2.3",
    }));
    if (self === undefined || other === undefined) throw new Error("there are two");
    cli.api.cluster = aClusterSummary({ members: [self, other] });
    cli.api.state = { ...cli.api.state, policyStore: aNatsStoreState() };
  });

  test("the check report lists the replicas and the NATS server", async () => {
    expect(await cli.run("check")).toBe(0);
    expect(cli.out).toContain(
      "cluster        weir: one, two; in sync; NATS nats://10.0.0.9:4222\n",
    );
  });

  test("weir check tests the NATS sync interval only if the NATS monitoring page responds", async () => {
    await cli.run("check -o json");
    expect(json().summary.notChecked).toContain("nats-sync-interval");
    cli.out = "";
    cli.probe.pages.set(VARZ, varz({ version: "2.15.3", jetstream: { config: {} } }));
    await cli.run("check -o json");
    expect(ids()).toContain("nats-sync-interval");
  });

  test("weir check reads the --nats-monitor addresses, and ignores responses that are not from NATS", async () => {
    const always = { jetstream: { config: { sync_always: true, sync_interval: 120e9 } } };
    cli.probe.pages.set("n1:8222/varz", varz({ version: "2.15.3", ...always }));
    cli.probe.pages.set("n2:8222/varz", { status: 200, body: "<html>" });
    await cli.run("check -o json --nats-monitor n1:8222,n2:8222");
    expect(ids()).not.toContain("nats-sync-interval");
    expect(json().summary.checked).toContain("nats-sync-interval");
  });
});

test("weir check exits with 0 for a healthy mesh, and reports what it checked", async () => {
  expect(await cli.run("check")).toBe(0);
  expect(cli.out).toContain("127.0.0.1:7400: replica one, Weir 1.2.3");
  expect(cli.out).toContain("1 service with 2 instances, 1 agent");
  expect(cli.out).toContain("none at 127.0.0.1:15000; select an agent with --agent");
  expect(cli.out).toContain("No problems found.");
  expect(cli.out).toMatch(/Checked for \d+ kinds of problem; skipped \d+/);
});

test("`weir check` lists the ids of skipped rules if only a few rules were skipped", async () => {
  setAgent();
  await cli.run("check");
  const { state } = cli.api;
  expect(state.stateDirectory?.path).not.toBe("");
  expect(cli.out).toMatch(/skipped 5 .*\(certificate-expired, .*certificate-unknown-ca\)/);
});

test("a finding is printed as three lines: the problem, why it matters, and the fix", async () => {
  cli.api.failure = REFUSED;
  expect(await cli.run("check --server cp.local:7400")).toBe(1);
  const lines = cli.out.split("\n");
  const at = lines.findIndex((line) => line.startsWith("ERROR"));
  expect(lines.slice(at, at + 3)).toEqual([
    expect.stringMatching(
      /^ERROR {3}cp\.local:7400: No control plane .*\[control-plane-unreachable\]$/,
    ),
    expect.stringMatching(/^ {2}why {3}Agents keep using/),
    expect.stringMatching(/^ {2}fix {3}weir server/),
  ]);
  expect(cli.out).toContain("Found 1 error, 0 warnings, 0 notes.");
});

test("`weir check -o json` prints the findings and a summary of the checks", async () => {
  replicaFinds(aFinding("server-unsettled", "warning", { subject: "server one" }));
  expect(await cli.run("check -o json")).toBe(0);
  expect(json()).toMatchObject({
    apiVersion: "weir/v1",
    server: "127.0.0.1:7400",
    agent: null,
    findings: [{ id: "server-unsettled", severity: "warning", subject: "server one" }],
    summary: { errors: 0, warnings: 1, infos: 0 },
    exitCode: 0,
  });
  expect(Object.keys(json().findings[0])).toEqual([
    "id",
    "severity",
    "subject",
    "what",
    "why",
    "fix",
    "affects",
    "causedBy",
  ]);
  expect(json().summary.checked).toContain("expiry-frozen");
  expect(json().summary.notChecked).toContain("agent-not-ready");
});

test("weir check fails on a warning only with --fail-on warning, and never fails on a note", async () => {
  replicaFinds(aFinding("no-agents", "info"));
  expect(await cli.run("check --fail-on warning -o json")).toBe(0);
  expect(ids()).toEqual(["no-agents"]);
  replicaFinds(aFinding("server-unsettled", "warning"));
  expect(await cli.run("check")).toBe(0);
  expect(await cli.run("check --fail-on warning")).toBe(1);
});

describe("--wait", () => {
  test("weir check --wait repeats the checks until none fails", async () => {
    cli.api.failure = REFUSED;
    const exit = await cli.runToEnd("check --wait 10s -o json", () => {
      if (cli.connected.length === 2) cli.api.failure = undefined;
    });
    expect(exit).toBe(0);
    expect(json()).toMatchObject({ findings: [], exitCode: 0 });
    expect(cli.said).toBe("waiting for 127.0.0.1:7400 [control-plane-unreachable]\n");
  });

  test("weir check --wait exits with 7 on timeout, and reports the remaining failures", async () => {
    cli.api.failure = REFUSED;
    expect(await cli.runToEnd("check --wait 3s -o json")).toBe(7);
    expect(cli.connected).toHaveLength(4);
    expect(ids()).toEqual(["control-plane-unreachable"]);
    expect(json().exitCode).toBe(7);
    expect(cli.said).toContain("still 1 failure after 3 s");
  });

  test("weir check --wait returns immediately if no check fails", async () => {
    expect(await cli.run("check --wait")).toBe(0);
    expect(cli.connected).toHaveLength(1);
  });

  test.each(["soon", "10"])("weir check --wait rejects the duration %s", async (text) => {
    expect(await cli.run(`check --wait ${text}`)).toBe(2);
  });
});

describe("the agent on this machine", () => {
  test("weir check includes a running local agent", async () => {
    setAgent({ isReady: false, isConnected: false });
    expect(await cli.run("check -o json")).toBe(1);
    expect(ids()).toEqual(["agent-not-ready", "agent-control-plane-lost", "retries-refused"]);
    expect(json().agent).toBe(AGENT);
    expect(json().findings[0].what).toContain("one; two");
  });

  test("weir check fails if the agent named by --agent does not respond", async () => {
    expect(await cli.run("check --agent 127.0.0.1:15100 -o json")).toBe(1);
    expect(ids()).toEqual(["agent-unreachable"]);
  });

  test("weir check reports another program on the agent's default port", async () => {
    cli.probe.ports.set(AGENT, "http1");
    cli.probe.pages.set(`${AGENT}/version`, { status: 404, body: "not found" });
    expect(await cli.run("check -o json")).toBe(1);
    expect(ids()).toEqual(["default-port-taken"]);
  });

  test.each([
    ["silent", undefined, ["default-port-silent"]],
    ["http1", undefined, ["default-port-silent"]],
    ["tls", undefined, ["default-port-silent"]],
    ["tls", "pass --token-file", ["agent-asks-token"]],
    ["tls", "log in first", ["default-port-taken", "agent-asks-token"]],
    ["other", undefined, ["default-port-taken"]],
  ] as const)(
    "weir check blames another program only for a response that is not Weir's: a port that is %s, with the page %s",
    async (kind, body, found) => {
      cli.probe.ports.set(AGENT, kind);
      if (body !== undefined) cli.probe.pages.set(`${AGENT}/version`, { status: 401, body });
      await cli.run("check -o json");
      expect(ids()).toEqual(found);
    },
  );

  test("weir check does not claim that there is no agent on a port that is silent", async () => {
    cli.probe.ports.set(AGENT, "silent");
    await cli.run("check");
    expect(cli.out).toContain(`could not be checked at ${AGENT}`);
  });

  test("weir check recognises an overloaded agent by its error on the request port", async () => {
    const page = { status: 503, body: "503: this proxy is overloaded.", reason: "UO" };
    cli.probe.ports.set("127.0.0.1:15001", "http1");
    cli.probe.pages.set("127.0.0.1:15001/version", page);
    await cli.run("check -o json");
    expect(ids()).toEqual([]);
  });

  test("weir check reports an agent whose request port does not respond", async () => {
    setAgent();
    cli.probe.ports.delete("127.0.0.1:15001");
    await cli.run("check -o json");
    expect(ids()).toEqual(["agent-listener-unreachable", "retries-refused"]);
  });
});

test("weir check probes the --admin address even if the control plane is unreachable", async () => {
  cli.api.failure = REFUSED;
  await cli.run("check --server 10.0.0.1:7400 --admin 10.0.0.1:7401 -o json");
  expect(ids()).toEqual(["control-plane-unreachable", "admin-unreachable"]);
});

test("weir check reports a clock offset that exceeds the round-trip time", async () => {
  cli.api.state = { ...cli.api.state, wallMs: cli.clock.wallMs() + 45_000 };
  expect(await cli.run("check -o json")).toBe(1);
  expect(ids()).toEqual(["clock-offset"]);
});

test("weir check -n checks only the services of that namespace", async () => {
  await cli.run("check -n shop");
  expect(cli.api.calls).toContain("diagnose shop");
});
