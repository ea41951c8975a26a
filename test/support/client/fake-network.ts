import type {
  LocalNetwork,
  NetworkRoute,
} from "../../../src/shared/network/local-network-types.ts";

const ROUTES: Readonly<Record<string, NetworkRoute>> = {
  "127.0.0.1:7400": { source: "127.0.0.1", isLocal: true },
  "localhost:7400": { source: "::1", isLocal: true },
  "10.0.0.7:7400": { source: "10.0.0.7", isLocal: true },
  "cp:7400": { source: "10.0.0.7", isLocal: false },
  "cp6:7400": { source: "fd00::7", isLocal: false },
};

/** A fake machine at 10.0.0.7. Control planes run on it and on the hosts `cp` and `cp6`. */
export const fakeNetwork: LocalNetwork = {
  machine: "a1",
  has: (ip) => ["10.0.0.7", "10.1.0.7", "fd00::7"].includes(ip),
  routeTo: async (to) => ROUTES[to] ?? Promise.reject(new Error("ENOTFOUND")),
};
