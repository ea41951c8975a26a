import type { RunningProcess } from "../../support/harness/running-process.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import type { Hosts } from "./hosts.ts";

/** What `load` in application.mjs prints. */
export interface LoadTotals {
  readonly requests: number;
  readonly failed: number;
  readonly wrong: number;
  readonly slowestMs: number;
  readonly problems: readonly string[];
}

interface CallerReport extends LoadTotals {
  /** The image version of the last response. */
  readonly version: string;
  /** All requests that started before this time have ended. */
  readonly settledUntilMs: number;
}

/** The load of one caller in a container, and of one caller on the second host. */
export class Load {
  readonly #callers: readonly RunningProcess[];

  constructor({ docker, second }: Hosts) {
    const upstreams =
      "orders:port-8080=127.0.0.1:18080,orders:port-9090=127.0.0.1:19090,db=127.0.0.1:15432";
    this.#callers = [
      docker.start(
        "exec docker exec weir-e2e-web-1 node /application.mjs load web orders:8080 orders:9090 db:5432",
      ),
      second.start(`token=$(weir token create --service remote); unset WEIR_IDENTITY
        exec weir agent --join "$token" --upstream ${upstreams} -- node "${import.meta.dirname}/application.mjs" load remote 127.0.0.1:18080 127.0.0.1:19090 127.0.0.1:15432`),
    ];
  }

  /** Waits until the requests so far have ended, and both callers are served by this image version. */
  async totals(version?: number): Promise<LoadTotals> {
    const nowMs = Date.now();
    const reports = await waitUntil(
      "the requests of both callers end",
      () => {
        const latest = this.#callers.map(
          ({ stdout }): CallerReport => JSON.parse(stdout.slice(-20_000).split("\n").at(-2) ?? ""),
        );
        return (
          latest.every(
            (one) => one.settledUntilMs > nowMs && one.version === String(version ?? one.version),
          ) && latest
        );
      },
      { intervalMs: 100 },
    ).catch((error: Error) => {
      throw new Error(
        [
          error.message,
          ...this.#callers.map(({ stdout, stderr }) => stdout.slice(-1_000) + stderr.slice(-1_000)),
        ].join("\n"),
      );
    });
    const sum = (field: "requests" | "failed" | "wrong"): number =>
      reports.reduce((total, one) => total + one[field], 0);
    return {
      requests: sum("requests"),
      failed: sum("failed"),
      wrong: sum("wrong"),
      slowestMs: Math.max(...reports.map((one) => one.slowestMs)),
      problems: reports.flatMap((one) => one.problems),
    };
  }
}
