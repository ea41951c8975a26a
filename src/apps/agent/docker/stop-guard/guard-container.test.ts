import { expect, test } from "vitest";
import { quietLog } from "../../../../../test/support/control-plane/control-plane.ts";
import { setupSchema } from "../io/engine-responses.ts";
import { GUARD_NAME, GuardContainer } from "./guard-container.ts";

const MOUNTS = [
  { Type: "bind", Source: "/run", Destination: "/host/run" },
  { Type: "bind", Source: "/etc", Destination: "/host/etc" },
  { Type: "volume", Source: "/state", Destination: "/var/lib/weir" },
];

function aSetup(Id: string, Image: string, Labels = {}) {
  const [State, HostConfig] = [{ Running: false }, { PidMode: "host" }];
  return setupSchema.parse({ Id, Image, State, Config: { Labels }, HostConfig, Mounts: MOUNTS });
}

function anEngine() {
  const containers = new Map<string, ReturnType<typeof aSetup>>();
  const created: object[] = [];
  const engine = {
    readSetup: async (name: string) => containers.get(name),
    remove: async (id: string) => containers.delete(id),
    async create(name: string, settings: { Image: string; Labels: object }) {
      expect(containers.has(name)).toBe(false);
      containers.set(name, aSetup(name, settings.Image, settings.Labels));
      created.push(settings);
    },
    start: async (name: string) =>
      Object.assign(containers.get(name)?.State ?? {}, { Running: true }),
  };
  /** Starts an agent. @param image `undefined` for an agent outside a container @returns its problems */
  const review = async (image: string | undefined): Promise<string> => {
    if (image !== undefined) containers.set("agent", aSetup("agent", image));
    const guard = new GuardContainer({
      log: quietLog,
      engine: engine as never,
      processes: { ownContainerId: () => image && "agent" } as never,
      config: () =>
        ({ engineSocket: "/host/run/docker.sock", docker: { gateway: "10.87.0.1" } }) as never,
    });
    await guard.review();
    return guard.problems.map(({ description }) => description).join();
  };
  return { containers, created, review };
}

test("the guard gets only Docker's socket, is restarted, and is replaced only for a new image", async () => {
  const { containers, created, review } = anEngine();
  await review("one");
  Object.assign(containers.get(GUARD_NAME)?.State ?? {}, { Running: false });
  await review("one");
  expect(containers.get(GUARD_NAME)?.State.Running).toBe(true);
  expect(await review("two")).toBe("");
  const HostConfig = { Binds: ["/run:/host/run:ro"], PidMode: "host", CapAdd: ["KILL"] };
  expect(created).toMatchObject([
    { Image: "one", HostConfig },
    { Image: "two", HostConfig },
  ]);
});

test("an agent reports why it has no guard, and leaves another container with that name alone", async () => {
  const { containers, review } = anEngine();
  expect(await review(undefined)).toMatch(/run the agent in a container/);
  containers.set(GUARD_NAME, aSetup(GUARD_NAME, "foreign"));
  expect(await review("one")).toMatch(/another container has its name/);
  expect(containers.get(GUARD_NAME)?.Image).toBe("foreign");
});
