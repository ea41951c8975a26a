import { createProbePlan } from "../../../proxy/local-instances.ts";
import { withoutBrackets } from "../../../shared/core/host-port.ts";
import type { AdminRoutes } from "../../../shared/http/admin-http.ts";
import type { HttpAnswer } from "../../../shared/http/http-answer.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { Prober } from "../../../shared/probe/prober.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { kubeletProber } from "./kubelet-prober.ts";
import type { SidecarSettings } from "./pod-probes.ts";

type ForwardedProbe = NonNullable<SidecarSettings["forwarded"]>[number];

export interface ForwardingDependencies {
  readonly clock: Clock;
  readonly log: Log;
  readonly prober: Prober;
  readonly isFromNode: (address: string) => boolean;
}

/**
 * Creates a page for each probe and hook that the kubelet cannot send to the application itself. The kubelet has no
 * credentials, so a page takes nothing from its request, and reveals only the verdict.
 */
export function forwardedProbePages(
  settings: SidecarSettings,
  deps: ForwardingDependencies,
): AdminRoutes {
  const prober = kubeletProber(settings, deps.prober);
  const pages = (settings.forwarded ?? []).map((probe) => [
    probe.page,
    pageOf(probe, settings.host, { ...deps, prober }),
  ]);
  return Object.fromEntries(pages);
}

function pageOf(
  probe: ForwardedProbe,
  host: string,
  { clock, log, prober, isFromNode }: ForwardingDependencies,
): AdminRoutes[string] {
  const { page, isHook } = probe;
  const { target, timeoutMs } = createProbePlan(probe, host, probe.port);
  let running: Promise<HttpAnswer> | undefined;
  let lastProblem: string | undefined;
  let hasWarned = false;
  const run = async (): Promise<HttpAnswer> => {
    // The timeout covers all redirects together.
    const late = new AbortController();
    const cancel = clock.after(timeoutMs, () => late.abort());
    const { ok, detail } = await prober.probe(target, timeoutMs, late.signal);
    cancel();
    const why = late.signal.aborted ? `no answer within ${timeoutMs} ms` : detail;
    const problem = ok ? undefined : why;
    if (problem !== undefined && problem !== lastProblem)
      log.info({ page, problem }, "a probe or hook of the application has failed");
    lastProblem = problem;
    running = undefined;
    return ok ? { status: 200, body: "yes\n" } : { status: 503, body: "no\n" };
  };
  return ({ caller: { peer } }) => {
    const address = withoutBrackets(peer.slice(0, peer.lastIndexOf(":")));
    // A hook has effects, such as stopping the application.
    if (isHook && !isFromNode(address)) {
      if (!hasWarned)
        log.warn({ page, address }, "a hook was not run, because its caller is not the pod's node");
      hasWarned = true;
      return { status: 403, body: "only the pod's node may run a hook\n" };
    }
    // Concurrent requests share one probe, so that strangers cannot flood the application.
    running ??= run();
    return running;
  };
}
