import { openBodyFile } from "../buffering/body-file.ts";
import type { EndpointPools } from "../relay/endpoint-pools.ts";
import { createInternalExchange } from "../relay/own-exchange.ts";
import type { FilterDependencies, JwtKeyProvider } from "./filter-dependencies.ts";

const NO_SAVED_KEYS: Pick<JwtKeyProvider, "load" | "save"> = {
  load: () => undefined,
  save: () => Promise.resolve(),
};

/** @param stateDir `""` for a program that saves nothing */
export function createFilterDependencies(
  pools: EndpointPools,
  stateDir: string,
): FilterDependencies {
  return {
    exchangeFor: (call, done) => createInternalExchange(pools, call, done),
    openBodyFile: () => openBodyFile(stateDir),
    async tokenTools() {
      const [{ parseVerifyingKeys: keysOf }, { downloadUrl: download }, { createKeySetFileCache }] =
        await Promise.all([
          import("./verifying-keys.ts"),
          import("./download.ts"),
          import("./key-set-files.ts"),
        ]);
      const saved = stateDir === "" ? NO_SAVED_KEYS : createKeySetFileCache(stateDir);
      return { keysOf, download, ...saved };
    },
  };
}
