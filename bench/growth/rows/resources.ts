/** Resource files of 200 or 2,000 Routes, and a single server that stores them. */
import {
  GetResourceRequest,
  ListResourcesRequest,
  ListResourcesResponse,
} from "../../../src/gen/weir/v1/resource.ts";
import { expectAll, expectText } from "../answers.ts";
import { Api, encoded } from "../clients/api.ts";
import type { Usage } from "../meters.ts";
import { RHYTHMS, type Row, type Scene, type Setup, type Stage } from "../row.ts";
import { Catalog, machineAddresses, namesOf } from "../setup/catalog.ts";
import { newFile } from "../setup/product.ts";
import { routeOf, ruleName } from "../setup/routes.ts";

const USUAL_ROUTES = 200;

/** The stray file has 7 or 70 MB. */
const USUAL_STRAY_BYTES = 7e6;

interface Store extends Setup {
  readonly stage: Stage;
  readonly api: Api;
  readonly catalog: Catalog;
  readonly names: readonly string[];
  /** The file that the next command reads. */
  file: string;
  edition: number;
  /** Runs a command, whose output must contain these names or this text. */
  weir(args: string[], wanted: readonly string[] | string, exitCodes?: number[]): Promise<Usage>;
}

/** Writes a new edition of the Routes as one JSON list. */
async function writeList(store: Store, names = store.names): Promise<void> {
  const edition = ++store.edition;
  store.file = newFile("routes.json", JSON.stringify(names.map((name) => routeOf(name, edition))));
}

function listStored({ api }: Store): Promise<string> {
  return api.readPages(
    "ResourceService/ListResources",
    ListResourcesRequest,
    ListResourcesResponse,
  );
}

async function expectStored({ api, edition }: Store, name: string): Promise<void> {
  const request = encoded(GetResourceRequest, {
    name: { kind: "Route", namespace: "default", name },
  });
  expectText(await api.read("ResourceService/GetResource", request), ruleName(edition, 0));
}

const half = ({ names }: Store): string[] => names.slice(0, names.length / 2);

const LIST = { kind: "linear", serving: ["replica"], rhythm: RHYTHMS.once } as const;

const ROWS: readonly Row<Store>[] = [
  {
    name: "weir_diff_list",
    ...LIST,
    before: (store) => writeList(store),
    run: ({ weir, file, names }) => weir(["diff", "-f", file], names, [0, 1]),
  },
  {
    name: "weir_apply_list",
    ...LIST,
    before: (store) => writeList(store),
    run: ({ weir, file, names }) => weir(["apply", "-f", file], names),
    verify: (store) => expectStored(store, store.catalog.pick(store.names)),
  },
  {
    name: "weir_get_all",
    ...LIST,
    rhythm: RHYTHMS.command,
    run: ({ weir, names }) => weir(["get", "Route"], names),
  },
  {
    name: "weir_apply_one",
    kind: "flat",
    serving: ["replica"],
    rhythm: RHYTHMS.command,
    before: (store) => writeList(store, store.names.slice(-1)),
    run: ({ weir, file, names }) => weir(["apply", "-f", file], names.slice(-1)),
    verify: (store) => expectStored(store, store.names.at(-1) ?? ""),
  },
  {
    name: "route_change_single_server",
    kind: "flat",
    serving: ["replica"],
    rhythm: { ...RHYTHMS.change, warmUpMs: 500, roundMs: 500, paceMs: 0 },
    run: (store) => store.api.apply([routeOf(store.names[0] ?? "", ++store.edition)]),
    verify: (store) => expectStored(store, store.names[0] ?? ""),
  },
  {
    name: "weir_apply_stray_file",
    ...LIST,
    async before(store) {
      const entry = `${JSON.stringify({ id: 123_456, tags: ["a", "b"], price: 9.5 })},`;
      const entries = entry.repeat((USUAL_STRAY_BYTES * store.stage.scale) / entry.length);
      store.file = newFile("stray.json", `{"products":[${entries}{}]}`);
    },
    run: ({ weir, file }) => weir(["apply", "-f", file], "stray.json", [1, 2]),
  },
  {
    name: "weir_delete_list",
    ...LIST,
    before: (store) => writeList(store, half(store)),
    run: (store) => store.weir(["delete", "-f", store.file], half(store)),
    async verify(store) {
      const stored = await listStored(store);
      expectAll(stored, store.names.slice(half(store).length));
      const left = half(store).find((name) => stored.includes(name));
      if (left !== undefined) throw new Error(`the Route ${left} is still stored`);
    },
  },
];

export const RESOURCES: Scene<Store> = {
  name: "stored resources",
  async start(stage) {
    const server = await stage.product.startServer();
    const api = new Api(server.address);
    const catalog = new Catalog(stage.random, machineAddresses(USUAL_ROUTES * stage.scale), 0);
    const names = namesOf(catalog.services);
    await api.apply(names.map((name) => routeOf(name, 0)));
    const weir: Store["weir"] = async (args, wanted, exitCodes) => {
      const command = [...args, "--server", server.address];
      const { output, usage } = await stage.product.command(command, exitCodes);
      if (typeof wanted === "string") expectText(output, wanted);
      else expectAll(output, wanted);
      return usage;
    };
    const processes = new Map([["replica", [server]]]);
    return { processes, stage, api, catalog, names, file: "", edition: 0, weir };
  },
  phases: [{ rows: ROWS }],
};
