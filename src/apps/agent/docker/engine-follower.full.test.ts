import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { quietLog } from "../../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import { FakeEngine, type RecordedStep } from "../../../../test/support/docker/fake-engine.ts";
import { FakeProc } from "../../../../test/support/docker/fake-proc.ts";
import { scratchFolder } from "../../../../test/support/harness/scratch-folder.ts";
import { waitUntil } from "../../../../test/support/harness/wait-until.ts";
import { type Container, type ContainerStop, findStop } from "./core/container.ts";
import { EngineFollower } from "./engine-follower.ts";
import { DockerEngine } from "./io/engine.ts";
import { HostProcesses } from "./io/host-processes.ts";

/** Returns a follower that has not started, and an engine with the healthy container `web`. */
async function aFollower(wallMs: () => number = Date.now) {
  const fake = new FakeEngine(join(scratchFolder(), "docker.sock"), "10.87");
  await fake.start();
  const clock = Object.assign(new FakeClock(), { wallMs });
  const seen = new Map<string, (Container & { stop: ContainerStop | undefined }) | undefined>();
  const proc = new FakeProc();
  const exits: unknown[] = [];
  const engine = new DockerEngine(fake.socketPath);
  const follower = new EngineFollower({
    processes: new HostProcesses(proc.root),
    engine,
    clock,
    log: quietLog,
    onChange: (id, container, signals) =>
      seen.set(id, container && { ...container, stop: findStop(container, signals, wallMs()) }),
    onExit: (id, { code, outOfMemoryAtMs }) =>
      seen.get(id) && exits.push([code, outOfMemoryAtMs !== undefined]),
  });
  onTestFinished(() => {
    follower.stop();
    return fake.stop();
  });
  const web = fake.container("web", 2, { service: "web" }, 600);
  web.playSilently("create", "start", "healthy");
  const sees = (expected: object): Promise<void> =>
    waitUntil(() => expect(seen.get(web.id)).toMatchObject(expected));
  return { fake, proc, seen, clock, follower, web, sees, exits, engine };
}

test.each<[RecordedStep, number, Partial<Container>]>([
  ["unhealthy", 2, { health: "unhealthy" }],
  ["pause", 2, { health: "paused" }],
  ["start", 2, { health: "starting" }],
  ["healthy", 3, { address: "10.87.0.3" }],
])(
  "a comparison repairs the lost events of the step %s at address %i",
  async (step, host, expected) => {
    const { fake, clock, follower, sees } = await aFollower();
    await follower.start();
    fake.container("web", host, { service: "web" }).playSilently(step);
    clock.advance(30_000);
    await sees(expected);
  },
);

test("comparisons do not inspect an unchanged container again", async () => {
  const { fake, clock, follower, web } = await aFollower();
  await follower.start();
  await waitUntil(() => {
    clock.advance(30_000);
    expect(fake.paths.filter((path) => path.endsWith("/containers/json")).length).toBeGreaterThan(
      2,
    );
  });
  expect(fake.paths.filter((path) => path.includes(web.id))).toHaveLength(1);
});

test("a container loses its address when another container has it, even if the exit event was lost", async () => {
  const { fake, follower, web, sees } = await aFollower();
  await follower.start();
  web.playSilently("exit");
  fake.container("successor", 2, {}).play("create", "start");
  await sees({ address: "" });
});

test("no stop signal is owed after an exit, because it would reach the restarted process", async () => {
  const { fake, follower, web, sees } = await aFollower();
  await follower.start();
  web.play("announceStop");
  await sees({ stop: { owedSignal: 15 } });
  fake.faults.set(web.id, "hang");
  fake.lostActions = ["kill", "die"];
  web.play("exit");
  await sees({ address: "", stop: undefined });
});

test("a lack of memory after a restart is not blamed on the earlier exit", async () => {
  const { follower, web, exits } = await aFollower();
  await follower.start();
  web.emit("die", { exitCode: "3" });
  web.emit("start");
  web.emit("oom");
  web.emit("die", { exitCode: "137" });
  await waitUntil(() => expect(exits.at(-1)).toEqual([137, true]));
  expect(exits).toEqual([
    [3, false],
    [137, true],
  ]);
});

test("a container that is removed at once still reports its exit code", async () => {
  const { follower, web, exits, engine } = await aFollower();
  const gone = Promise.withResolvers<void>();
  const events = engine.events.bind(engine);
  vi.spyOn(engine, "events").mockImplementation(async function* (...args) {
    for await (const event of events(...args)) {
      if (event.Action === "die") {
        yield { ...event, Action: "disconnect" };
        await gone.promise;
      }
      yield event;
    }
  });
  await follower.start();
  vi.spyOn(engine, "inspect").mockImplementation(async () => void setImmediate(gone.resolve));
  web.emit("die", { exitCode: "3" });
  await waitUntil(() => expect(exits).toEqual([[3, false]]));
});

test("a stop that began minutes before the agent started is completed within a long grace period", async () => {
  const { follower, web, sees } = await aFollower(() => Date.now() + 300_000);
  web.play("announceStop");
  await follower.start();
  await sees({ stop: { owedSignal: 15 } });
});

test("a container that Docker cannot inspect is a problem only while it may be on the bridge", async () => {
  const { fake, follower, web } = await aFollower();
  const [exited, unrelated] = [
    fake.container("exited", 3, { service: "web" }),
    fake.container("unrelated", 4, {}),
  ];
  exited.playSilently("exit");
  unrelated.changes = { NetworkSettings: { Networks: {} } };
  unrelated.playSilently("start");
  fake.faults.set(exited.id, 500).set(unrelated.id, "hang");
  await follower.start();
  await waitUntil(() => expect(fake.paths.join()).toContain(unrelated.id));
  expect(follower.problem).toBeUndefined();
  fake.faults.set(web.id, 500);
  web.play("unhealthy");
  await waitUntil(() => expect(follower.problem).toContain("answered 500"));
});

test("without Docker, a container keeps its address only while the kernel shows that it is the same", async () => {
  const { fake, proc, seen, clock, follower, web } = await aFollower();
  const [same, restarted, moved] = [3, 4, 5].map((pid) => {
    const container = fake.container(`pid-${pid}`, pid, { service: "web" });
    container.changes = { State: { Pid: pid }, HostConfig: { Runtime: "runc" } };
    container.playSilently("start");
    proc.setProcess(pid, container.id, container.address);
    return container.id;
  });
  const serving = () => [web.id, same, restarted, moved].filter((id = "") => seen.get(id)?.address);
  proc.setInterfaces("veth1");
  await follower.start();
  await fake.stop();
  await waitUntil("the engine is lost", () => follower.problem);
  clock.advance(100);
  expect(serving()).toHaveLength(4);

  proc.setProcess(4, "another container", "10.87.0.4");
  proc.setProcess(5, moved ?? "", "10.87.0.55");
  proc.setInterfaces("veth1", "veth2");
  clock.advance(100);
  expect(serving()).toEqual([same]);

  await fake.start();
  await waitUntil(() => {
    clock.advance(500);
    expect([follower.problem, serving().length]).toEqual([undefined, 4]);
  });
});
