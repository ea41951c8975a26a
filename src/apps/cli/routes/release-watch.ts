import type { ControlPlaneApi } from "../../../api/control-plane-api.ts";
import type { GetRolloutRequest, RolloutStatus } from "../../../gen/weir/v1/route.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import { pause } from "../../../shared/timing/pause.ts";
import type { CliContext } from "../context.ts";
import { EXIT, exitCodeOf } from "../exit-code.ts";
import { printable } from "../table.ts";

const POLL_MS = 1_000;

/**
 * The longest control plane outage to wait through; a restart or leader election takes less. The rollout continues
 * regardless.
 */
const MAX_OUTAGE_MS = 120_000;

/**
 * How long to wait for the last change to reach all agents. Exceeds the 30 s for which a disconnected agent still
 * counts.
 */
const MAX_DELIVERY_MS = 60_000;

/** Without `--deadline`, a deploy gets this long to bring up a version's first instance, as it does during a rollout. */
const MAX_DEPLOY_MS = 600_000;

/** Reads and changes one release: that of a named version, or else the service's latest one. */
export class ReleaseWatch {
  readonly #api: ControlPlaneApi["rollouts"];
  readonly #clock: CliContext["clock"];
  readonly #name: GetRolloutRequest;
  readonly #deadlineAtMs: number | undefined;
  #deployEndMs = Number.NEGATIVE_INFINITY;

  constructor(
    api: ControlPlaneApi["rollouts"],
    clock: CliContext["clock"],
    name: GetRolloutRequest,
    deadlineMs: number | undefined,
  ) {
    this.#api = api;
    this.#clock = clock;
    this.#name = name;
    this.#deadlineAtMs = deadlineMs === undefined ? undefined : clock.nowMs() + deadlineMs;
  }

  async get(): Promise<RolloutStatus> {
    const { rollout } = await this.#api.getRollout(this.#name);
    if (rollout === undefined)
      throw new MeshError("PROTOCOL_VIOLATION", "the response has no rollout");
    return rollout;
  }

  /** @param wanted the states that the action should bring about */
  async change(
    action: string,
    requestId: string,
    wanted: readonly string[],
  ): Promise<RolloutStatus | undefined> {
    const present = this.#name.to.size === 0 ? undefined : await this.get();
    try {
      return (await this.#api.changeRollout({ ...this.#name, action, requestId })).rollout;
    } catch (error) {
      // A job's clean-up may run after the next job has begun, and has nothing to do if its version is out of service.
      const isDone = present?.servedPercent === 0 && wanted.includes(present.state);
      if (isDone && wanted.includes("aborted") && exitCodeOf(error) === EXIT.conflict)
        return present;
      throw error;
    }
  }

  /** Waits for the release to begin. Under a Policy, that takes until the version's first instance registers. */
  async begun(terminal: CliContext["terminal"]): Promise<RolloutStatus> {
    const endMs = this.#deadlineAtMs ?? this.#clock.nowMs() + MAX_DEPLOY_MS;
    let isAnnounced = false;
    for (; ; await pause(this.#clock, POLL_MS)) {
      try {
        return await this.#throughOutage(0);
      } catch (error) {
        if (exitCodeOf(error) !== EXIT.notFound) throw error;
        const { message } = error as Error;
        if (this.#clock.nowMs() >= endMs)
          throw new MeshError("TIMEOUT", `the rollout has not begun in time: ${message}`);
        if (!isAnnounced) terminal.say(printable(`waiting for the rollout to begin: ${message}`));
        isAnnounced = true;
      }
    }
  }

  /**
   * Makes `follow` look out for the instances of a repeated deploy, if the release had succeeded before this command.
   * @returns a message for the user, or `undefined` if there is nothing to look out for
   */
  expectDeploy({ to, isOver, deployWaitMs }: RolloutStatus): string | undefined {
    if (deployWaitMs === undefined) return undefined;
    const nowMs = this.#clock.nowMs();
    this.#deployEndMs = Math.min(nowMs + deployWaitMs, this.#deadlineAtMs ?? Infinity);
    const seconds = Math.round((this.#deployEndMs - nowMs) / 1_000);
    return isOver
      ? `the rollout to ${to} had already finished; watching for newly deployed instances for ${seconds} s`
      : undefined;
  }

  /** Polls the rollout until it ends. @returns the last status, and in `problem` why polling stopped early, or `""` */
  async follow(
    first: RolloutStatus,
    wanted: readonly string[],
    show: (status: RolloutStatus) => void,
  ): Promise<{ status: RolloutStatus; problem: string }> {
    const clock = this.#clock;
    let endMs = this.#deadlineAtMs ?? Number.POSITIVE_INFINITY;
    for (; ; await pause(clock, POLL_MS)) {
      const status = await this.#next(first);
      show(status);
      const obstacle = obstacleOf(status, wanted);
      const mayChange = wanted.includes(status.state) && clock.nowMs() < this.#deployEndMs;
      if (obstacle === undefined && mayChange) continue;
      if (obstacle === undefined) return { status, problem: "" };
      endMs = Math.min(endMs, clock.nowMs() + obstacle.limitMs);
      if (clock.nowMs() >= endMs) return { status, problem: obstacle.why };
    }
  }

  /** Fetches the status. Retries while the replica's status is older than `first`. */
  async #next(first: RolloutStatus): Promise<RolloutStatus> {
    const sinceMs = this.#clock.nowMs();
    for (; ; await pause(this.#clock, POLL_MS)) {
      const mayLag = this.#clock.nowMs() - sinceMs < 3 * POLL_MS;
      const status = await this.#throughOutage(3 * POLL_MS);
      if (status.changedAtMs < first.changedAtMs && mayLag) continue;
      if (status.startedAtMs === first.startedAtMs || this.#name.to.size > 0) return status;
      throw new MeshError(
        "ROLLOUT_CONFLICT",
        `another rollout, to ${status.to}, has taken the place of this one`,
      );
    }
  }

  /** @param lagMs how long to tolerate other errors, because a replica may not have the rollout yet */
  async #throughOutage(lagMs: number): Promise<RolloutStatus> {
    const sinceMs = this.#clock.nowMs();
    for (; ; await pause(this.#clock, POLL_MS)) {
      const waitedMs = this.#clock.nowMs() - sinceMs;
      try {
        return await this.get();
      } catch (error) {
        const exit = exitCodeOf(error);
        const isOutage = exit === EXIT.unreachable || exit === EXIT.timeout;
        if (waitedMs >= (isOutage ? MAX_OUTAGE_MS : lagMs)) throw error;
      }
    }
  }
}

/** Returns what keeps a rollout's result from being in effect, and how long to wait for that to change. */
function obstacleOf(
  status: RolloutStatus,
  wanted: readonly string[],
): { why: string; limitMs: number } | undefined {
  const { namespace, service, state, to, isStalled } = status;
  if (!status.isOver && !wanted.includes(state)) {
    const why = isStalled ? "the step is stalled" : "the deadline has passed";
    const next =
      state === "verifying"
        ? `send test requests to the new instances, or accept them with \`weir rollout promote ${namespace}/${service}\``
        : `the rollout goes on until \`weir rollout abort ${namespace}/${service}\` or a verdict`;
    return {
      why: `${why}; ${next}`,
      limitMs: isStalled ? 0 : Number.POSITIVE_INFINITY,
    };
  }
  if (wanted.includes("promoted") && wanted.includes(state) && status.servedPercent === 0)
    return { why: `${to} is ${state}, but gets no requests`, limitMs: MAX_DEPLOY_MS };
  return status.waitsFor.length === 0
    ? undefined
    : { why: "not every agent has the last change", limitMs: MAX_DELIVERY_MS };
}
