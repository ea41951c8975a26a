/** Sends the kubelet's probes and hooks through the agent, where the kubelet itself would be refused as a plain caller. */
import type { DirectAccessPlan } from "./direct-access.ts";
import {
  applicationContainersOf,
  type Container,
  type ContainerProbe,
  type JsonPatchEdit,
  type Pod,
  PROBE_PORT,
} from "./pod.ts";
import { probeTargetOf } from "./pod-probes.ts";

const PROBES = ["startupProbe", "readinessProbe", "livenessProbe"] as const;
const HOOKS = ["postStart", "preStop"] as const;

/** The header in which a rewritten probe keeps what it has replaced, for the next injection. The agent ignores it. */
const ORIGINAL_HEADER = "x-weir-original";

/** The agent applies the original timeout. The kubelet waits longer, so that a busy agent fails no probe. */
const AGENT_SECONDS = 1;

/** The kubelet gives a hook no timeout of its own. */
const HOOK_TIMEOUT = "1h";

/** The kubelet's delay before it restarts a container for the second time. */
const RESTART_SECONDS = 10;

type Rewrite = (action: ContainerProbe, field: string, container: Container) => ContainerProbe;

/** Returns the pod with the probes and hooks that it had before any injection. */
export function withOriginalProbes(pod: Pod): Pod {
  return rewritten(pod, (action) => {
    const { httpGet, timeoutSeconds: _, ...rest } = action;
    const kept = httpGet?.httpHeaders?.find(({ name }) => name === ORIGINAL_HEADER);
    return kept && httpGet?.port === PROBE_PORT ? { ...rest, ...JSON.parse(kept.value) } : action;
  });
}

/**
 * @param pod a pod with its original probes
 * @param ports the ports of the pod's service
 * @returns the pod with rewritten probes, and the agent's setting `sidecar.forwarded`
 */
export function forwardProbes(
  pod: Pod,
  ports: readonly number[],
  forwards: DirectAccessPlan["forwards"],
  warn: (text: string) => void,
): { readonly pod: Pod; readonly forwarded: readonly object[]; readonly hasHooks: boolean } {
  const forwarded: object[] = [];
  let hasHooks = false;
  const result = rewritten(pod, (action, field, container) => {
    const isHook = HOOKS.some((one) => one === field);
    if (forwards === "nothing" || (isHook && forwards === "probes")) return action;
    const target = probeTargetOf(container, action, isHook ? "kube-lifecycle" : "kube-probe");
    if (target === undefined || !ports.includes(target.port)) return action;
    const page = `/app/${container.name}/${field}`;
    const timeout = isHook ? HOOK_TIMEOUT : `${action.timeoutSeconds || 1}s`;
    forwarded.push({ page, ...target, timeout, ...(isHook && { isHook }) });
    hasHooks ||= isHook;
    if (field === "livenessProbe") checkTolerance(action, container, warn);
    return viaAgent(action, page, isHook);
  });
  return { pod: result, forwarded, hasHooks };
}

/** Returns the edits that give a pod the probes and hooks of `wanted`, which has the same containers. */
export function probeEdits(given: Pod, wanted: Pod): JsonPatchEdit[] {
  return (["initContainers", "containers"] as const).flatMap((list) =>
    (wanted.spec[list] ?? []).flatMap((container, i) => {
      const former = given.spec[list]?.[i];
      const edit = (path: readonly string[], value: unknown, old: unknown): JsonPatchEdit[] =>
        JSON.stringify(value) === JSON.stringify(old)
          ? []
          : [{ op: "replace", path: ["spec", list, i, ...path], value }];
      return [
        ...PROBES.flatMap((field) => edit([field], container[field], former?.[field])),
        ...HOOKS.flatMap((field) =>
          edit(["lifecycle", field], container.lifecycle?.[field], former?.lifecycle?.[field]),
        ),
      ];
    }),
  );
}

function viaAgent(action: ContainerProbe, path: string, isHook: boolean): ContainerProbe {
  const { httpGet, grpc, tcpSocket, timeoutSeconds, ...rest } = action;
  const value = JSON.stringify({ httpGet, grpc, tcpSocket, timeoutSeconds });
  return {
    ...rest,
    httpGet: { path, port: PROBE_PORT, httpHeaders: [{ name: ORIGINAL_HEADER, value }] },
    ...(!isHook && { timeoutSeconds: (timeoutSeconds || 1) + AGENT_SECONDS }),
  };
}

function checkTolerance(
  { failureThreshold, periodSeconds }: ContainerProbe,
  { name }: Container,
  warn: (text: string) => void,
): void {
  if (((failureThreshold || 3) - 1) * (periodSeconds || 10) < RESTART_SECONDS)
    warn(
      `the liveness probe of ${name} goes through the agent, so a restart of the agent may restart ${name} too; raise its failureThreshold`,
    );
}

function rewritten(pod: Pod, rewrite: Rewrite): Pod {
  const own = applicationContainersOf(pod);
  const change = (container: Container): Container => {
    if (!own.includes(container)) return container;
    const changed = <Field extends string>(
      fields: readonly Field[],
      holder: { readonly [Key in Field]?: ContainerProbe | null },
    ) =>
      Object.fromEntries(
        fields.flatMap((field) => {
          const action = holder[field];
          return action ? [[field, rewrite(action, field, container)]] : [];
        }),
      );
    const { lifecycle } = container;
    return {
      ...container,
      ...changed(PROBES, container),
      ...(lifecycle && { lifecycle: { ...lifecycle, ...changed(HOOKS, lifecycle) } }),
    };
  };
  const { containers, initContainers } = pod.spec;
  const inits = initContainers && { initContainers: initContainers.map(change) };
  return { ...pod, spec: { ...pod.spec, ...inits, containers: containers.map(change) } };
}
