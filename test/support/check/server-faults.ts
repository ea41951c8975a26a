import { type Fault, withOrders, withProcess, withServer, withStateDirectory } from "./changes.ts";
import { aServerState } from "./facts.ts";

export const SERVER_FAULTS: readonly Fault[] = [
  {
    id: "clock-offset",
    change: (well) => ({ ...well, clock: { offsetMs: -3_000, uncertaintyMs: 10 } }),
    says: /3s behind/,
    mends: /set-ntp/,
  },
  {
    id: "clock-offset",
    severity: "error",
    change: (well) => ({ ...well, clock: { offsetMs: 40_000, uncertaintyMs: 10 } }),
    says: /40s ahead/,
    mends: /set-ntp/,
  },
  {
    id: "server-unsettled",
    change: withServer({ isSettled: false }),
    says: /not settled/,
    mends: /--wait/,
  },
  {
    id: "server-draining",
    change: withServer({ isDraining: true }),
    says: /shutting/,
    mends: /weir server/,
  },
  {
    id: "server-degraded",
    change: withServer({ degraded: ["no room for the journal"] }),
    says: /no room/,
    mends: /df -h \/var\/lib\/weir/,
  },
  {
    id: "limit-near",
    change: withServer({ usage: [{ name: "watches", used: 16_000, limit: 20_000 }] }),
    says: /16000 of 20000 watches/,
    mends: /weir agents/,
  },
  {
    id: "limit-near",
    severity: "error",
    change: withServer({ usage: [{ name: "sessions", used: 20_000, limit: 20_000 }] }),
    says: /100 %/,
    mends: /weir health/,
  },
  {
    id: "no-state-directory",
    change: withStateDirectory({ path: "" }),
    says: /without a state directory/,
    mends: /--state-dir/,
  },
  {
    id: "state-directory-unusable",
    change: withStateDirectory({ problem: "EACCES" }),
    says: /EACCES/,
    mends: /mkdir -p \/state/,
  },
  {
    id: "disk-nearly-full",
    change: withStateDirectory({ freeBytes: 1e9, totalBytes: 1e11 }),
    says: /MiB of/,
    mends: /du -xh \/state/,
  },
  {
    id: "disk-nearly-full",
    severity: "error",
    change: withStateDirectory({ freeBytes: 1e6, totalBytes: 1e11 }),
    says: /1 MiB of/,
    mends: /--state-dir/,
  },
  {
    id: "open-files-low",
    change: withProcess({ openFilesLimit: 1_024 }),
    says: /1024/,
    mends: /ulimit -n/,
  },
  {
    id: "open-files-low",
    severity: "error",
    change: withProcess({ openFiles: 60_000, openFilesLimit: 65_536 }),
    says: /60000 of at most 65536/,
    mends: /LimitNOFILE/,
  },
  {
    id: "server-overloaded",
    change: withProcess({ isOverloaded: true }),
    says: /arrived faster/,
    mends: /add a replica/,
  },
  {
    id: "event-loop-lag",
    change: withProcess({ eventLoopLagMs: 300 }),
    says: /300ms/,
    mends: /top/,
  },
  {
    id: "event-loop-lag",
    severity: "error",
    change: withProcess({ eventLoopLagMs: 5_000 }),
    says: /5s/,
    mends: /top/,
  },
  {
    id: "heap-near-limit",
    change: withProcess({ heapUsedBytes: 9e8 }),
    says: /858 MiB of 954 MiB/,
    mends: /--max-old-space-size=1908/,
  },
  {
    id: "heap-near-limit",
    severity: "error",
    change: withProcess({ heapUsedBytes: 9.8e8 }),
    says: /MiB/,
    mends: /NODE_OPTIONS/,
  },
  {
    id: "plaintext-beyond-loopback",
    change: withServer({ listeners: [{ name: "grpc", address: "10.0.0.1:7400", isTls: false }] }),
    says: /10\.0\.0\.1:7400/,
    mends: /--tls-cert/,
  },
  {
    id: "expiry-frozen",
    change: (well) => ({
      ...withOrders({ id: "a", leaseRemainingMs: -1 }, { id: "b" })(well),
      server: aServerState({ frozen: [{ scope: "fleet", reason: "3 of 4", frozenForMs: 9_000 }] }),
    }),
    says: /9s: 3 of 4/,
    mends: /weir evict orders a {4}/,
  },
];
