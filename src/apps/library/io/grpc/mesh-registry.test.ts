import { expect, test } from "vitest";
import type { ChannelServices } from "../../../../proxy/upstream/channel-balancing.ts";
import { MeshRegistry } from "./mesh-registry.ts";

const NO_SERVICES: ChannelServices = { open: () => undefined };

/** Builds a registry with the given open and closed mesh names. */
function registryOf(open: readonly string[], closed: readonly string[] = []): MeshRegistry {
  const registry = new MeshRegistry();
  for (const name of closed) registry.open(name, NO_SERVICES, false)();
  for (const name of open) registry.open(name, NO_SERVICES, false);
  return registry;
}

test.each([
  { open: ["eu"], asks: undefined, gets: "eu", because: "it is the only one" },
  { open: ["eu", "us"], asks: "us", gets: "us", because: "it is named" },
  { open: ["eu", "default"], asks: undefined, gets: "default", because: "it is the default" },
])(
  "a gRPC target for mesh $asks selects $gets among the open meshes $open, because $because",
  ({ open, asks, gets }) => {
    expect(registryOf(open).find(asks)).toMatchObject({ name: gets, isOpen: true });
  },
);

test.each([
  { open: [], closed: [], asks: undefined, says: /^no mesh is open .*Mesh.connect/, final: false },
  { open: [], closed: [], asks: "eu", says: /^no mesh is open/, final: false },
  { open: [], closed: ["eu"], asks: undefined, says: /^the mesh is closed/, final: true },
  { open: ["us"], closed: ["eu"], asks: "eu", says: /^the mesh "eu" is closed/, final: true },
  { open: ["us"], closed: ["eu"], asks: "as", says: /^no mesh "as" is open.*"us"/, final: false },
  { open: ["eu", "us"], closed: [], asks: undefined, says: /^several .*"eu", "us"/, final: true },
  {
    open: ["eu", "eu"],
    closed: [],
    asks: "eu",
    says: /^2 open meshes are called "eu"/,
    final: true,
  },
  { open: ["default", "default"], closed: [], asks: undefined, says: /^several/, final: true },
])(
  "looking up mesh $asks fails with the message $says (open: $open, closed: $closed)",
  ({ open, closed, asks, says, final }) => {
    expect(registryOf(open, closed).find(asks)).toEqual({
      problem: expect.stringMatching(says),
      isFinal: final,
    });
  },
);

test("the mesh registry notifies its listeners once when a mesh opens, and once when it closes", () => {
  const registry = new MeshRegistry();
  let count = 0;
  const stop = registry.subscribe(() => {
    count += 1;
  });
  const close = registry.open("eu", NO_SERVICES, false);
  const mesh = registry.find("eu");
  close();
  close();
  expect(count).toBe(2);
  expect(mesh).toMatchObject({ isOpen: false });
  stop();
  registry.open("eu", NO_SERVICES, false);
  expect(count).toBe(2);
});

test("the mesh registry remembers only the last 100 names of closed meshes", () => {
  const names = Array.from({ length: 101 }, (_, i) => `m${i}`);
  const registry = registryOf([], names);
  expect(registry.find("m0")).toMatchObject({ isFinal: false });
  expect(registry.find("m1")).toMatchObject({ isFinal: true });
});
