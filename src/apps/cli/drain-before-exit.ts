import type { ControlPlaneAccessSettings } from "../../client/control-plane-access.ts";
import type { ControlPlaneClient } from "../../client/control-plane-client.ts";
import {
  DEFAULT_DRAIN_DEADLINE_MS,
  defaultListWaitMs,
  defaultMaxOutageMs,
} from "../../client/default-drain.ts";
import {
  type DrainApi,
  type DrainContext,
  drainInstance,
  isDrainOver,
} from "../../client/drain-instance.ts";
import type { LocalInstance } from "../../client/local-instance.ts";
import type { RegistrationClient } from "../../client/registration-client.ts";
import { formatDuration, formatExactDuration } from "../../shared/core/duration-text.ts";
import { errorMessage } from "../../shared/core/mesh-error.ts";
import type { CliContext } from "./context.ts";
import { printable } from "./table.ts";

interface HeldInstance {
  readonly client: ControlPlaneClient;
  readonly session: RegistrationClient;
  readonly access: ControlPlaneAccessSettings;
  readonly local: LocalInstance;
}

/** Drains the instance of `weir register` while its session renews the lease. Warns if callers may still use it. */
export async function drainBeforeExit(
  context: CliContext,
  { client, session, access, local }: HeldInstance,
  givenMs: number | undefined,
): Promise<void> {
  const { terminal, clock } = context;
  const isRemoved = (): boolean =>
    session.views().some(({ status }) => status === "superseded" || status === "evicted");
  if (isRemoved()) return;
  const { id } = local.instance;
  const deadlineMs = givenMs ?? DEFAULT_DRAIN_DEADLINE_MS;
  const deadline = formatExactDuration(deadlineMs);
  terminal.say(`draining ${id} for up to ${deadline}; a second Ctrl-C exits at once`);
  let failure = "no replica is reachable";
  const openApi = (address: string): DrainApi => {
    const opened = context.connect(address, access);
    const drain: DrainApi["registry"]["drain"] = async (request) => {
      try {
        return await (await opened).registry.drain(request);
      } catch (error) {
        failure = errorMessage(error);
        throw error;
      }
    };
    const close = (): void => void opened.then((api) => api.close()).catch(() => undefined);
    return { registry: { drain }, close };
  };
  const plane: DrainContext = {
    get connection() {
      return session.connection;
    },
    replicas: client.addresses,
    instances: () => session.views(),
  };
  const listsUntilMs = clock.nowMs() + (givenMs ?? defaultListWaitMs(context.env));
  const onExtended = (ms: number): void =>
    terminal.say(`waiting another ${formatDuration(ms)} for clients with cached lists`);
  const deps = { clock, openApi, maxOutageMs: defaultMaxOutageMs(), listsUntilMs, onExtended };
  const report = await drainInstance(plane, local, deps, deadlineMs);
  if (isRemoved() || (report !== undefined && isDrainOver(report))) return;
  const blockers = report?.pending.map(({ agentId, detail }) => `${agentId}: ${detail}`);
  const why = printable(blockers?.join("; ") || failure);
  terminal.say(`warning: the drain did not complete (${why}), so callers may still use ${id}`);
}
