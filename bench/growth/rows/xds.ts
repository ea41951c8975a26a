/** xDS clients that start, and one that follows a change. */
import type { Instance } from "../../../src/gen/weir/v1/types.ts";
import { expectAll, expectExactly, expectText } from "../answers.ts";
import { XdsStream } from "../clients/xds.ts";
import { RHYTHMS, type Row } from "../row.ts";
import { addressesOf, addressOf, namesOf, type Service } from "../setup/catalog.ts";
import type { Mesh } from "../setup/mesh.ts";
import { readOfAll, readOfOne } from "./shapes.ts";

const clusterOf = ({ name }: Service): string => `default/${name}`;

function watchAllEndpoints({ api, catalog }: Mesh): XdsStream {
  return new XdsStream(api, "endpoints", catalog.services.map(clusterOf));
}

const followers = new WeakMap<Mesh, XdsStream>();

export const XDS_ROWS: readonly Row<Mesh>[] = [
  readOfOne(
    "xds_endpoints",
    ({ api }, service) =>
      new XdsStream(api, "endpoints", [clusterOf(service)]).once([service.name]),
    (answer, service) => expectExactly(answer, addressesOf(service)),
  ),
  readOfOne(
    "xds_listener",
    ({ api }, { name }) => new XdsStream(api, "listener", [name]).once([name]),
    (answer, { name }) => expectText(answer, name),
  ),
  readOfAll("xds_all_clusters", ({ api, catalog }) =>
    new XdsStream(api, "cluster", [], "envoy").once(namesOf(catalog.all)),
  ),
  readOfAll("xds_all_endpoints", (mesh) =>
    watchAllEndpoints(mesh).once(namesOf(mesh.catalog.services)),
  ),
  {
    name: "xds_change",
    kind: "flat",
    serving: ["replica"],
    rhythm: RHYTHMS.read,
    prepare: (mesh) =>
      followers.getOrInsertComputed(mesh, watchAllEndpoints).next(namesOf(mesh.catalog.services)),
    async run(mesh) {
      // xDS carries no build label, so the change is one of a weight.
      const { name, instances } = mesh.catalog.pick(mesh.catalog.sample);
      const instance = instances[0] as Instance;
      instance.weight = instance.weight === 101 ? 102 : 101;
      const delivered = followers.get(mesh)?.next([name]);
      await mesh.session.register([instance]);
      expectAll((await delivered) ?? "", [addressOf(instance)]);
    },
    verify: async (mesh) => followers.get(mesh)?.close(),
  },
];
