/** The shapes that many rows have in common. */
import { expectAll } from "../answers.ts";
import { RHYTHMS, type Row } from "../row.ts";
import { namesOf, type Service } from "../setup/catalog.ts";
import type { Mesh } from "../setup/mesh.ts";

type Check<M> = (answer: string, service: Service, mesh: M) => void;
type Read<M> = (mesh: M, service: Service) => Promise<string>;

export const hasAllServices: Check<Mesh> = (answer, _, { catalog }) =>
  expectAll(answer, namesOf(catalog.services));

/** Reads about one ordinary service, just after one of its instances has changed. */
export function readOfOne<M extends Mesh>(name: string, read: Read<M>, check: Check<M>): Row<M> {
  return {
    name,
    kind: "flat",
    serving: ["replica"],
    rhythm: RHYTHMS.read,
    before: (mesh) => mesh.change(),
    run: async (mesh) => check(await read(mesh, mesh.changed), mesh.changed, mesh),
  };
}

/** Reads about all services, just after an instance has changed. */
export function readOfAll<M extends Mesh>(
  name: string,
  read: Read<M>,
  check: Check<M> = hasAllServices,
): Row<M> {
  return { ...readOfOne(name, read, check), kind: "linear", rhythm: RHYTHMS.list };
}

/** Reads the large service, just after one of its instances has changed. */
export function readOfLarge<M extends Mesh>(name: string, read: Read<M>, check: Check<M>): Row<M> {
  return { ...readOfAll(name, read, check), before: (mesh) => mesh.change(mesh.catalog.large) };
}

/** Runs `weir`, just after an instance of the given service has changed. */
export function command<M extends Mesh>(
  name: string,
  kind: Row<M>["kind"],
  args: (service: Service, mesh: M) => string[],
  check: Check<M> = hasAllServices,
  exitCodes?: number[],
): Row<M> {
  return {
    name,
    kind,
    serving: ["replica"],
    rhythm: RHYTHMS.command,
    before: (mesh) => mesh.change(),
    async run(mesh) {
      const { output, usage } = await mesh.weir(args(mesh.changed, mesh), exitCodes);
      check(output, mesh.changed, mesh);
      return usage;
    },
  };
}
