import type { InboundInstanceSettings } from "../../../proxy/inbound-settings.ts";
import { readUpstreams, type Upstream } from "../../../routing/core/upstream.ts";
import type { SettingViolation } from "../../../shared/config/parse-settings.ts";
import { DEFAULT_NAMESPACE } from "../../../shared/core/names.ts";
import { ambiguousNameMessage, SEVERAL_NAMESPACES } from "../../../shared/core/own-namespace.ts";
import type { AgentSettings } from "./schema.ts";

/** @param entries all instances, including the `--service` instance */
export function parseUpstreams(
  { upstream: texts, namespace, capture, captureAllow }: AgentSettings,
  entries: readonly InboundInstanceSettings[],
): { readonly upstreams: Upstream[]; readonly violations: SettingViolation[] } {
  const { upstreams, problems } = readUpstreams(texts, namespace);
  const violations: SettingViolation[] = [...problems].map(([i, description]) => ({
    path: ["upstream", i],
    description:
      namespace === SEVERAL_NAMESPACES &&
      readUpstreams([texts[i] ?? ""], DEFAULT_NAMESPACE).upstreams[0]?.namespace ===
        DEFAULT_NAMESPACE
        ? ambiguousNameMessage(texts[i] ?? "", "SERVICE.NAMESPACE")
        : description,
  }));
  const own = entries.flatMap(({ port, ports = [] }) => [port, ...ports.map((one) => one.port)]);
  for (const { names, port } of upstreams) {
    const description = `the program itself listens on port ${port}, and would call itself; choose another local port`;
    if (names.length === 0 && own.includes(port))
      violations.push({ path: ["upstream"], description });
  }
  if (captureAllow.length > 0 && !capture)
    violations.push({ path: ["captureAllow"], description: "has no effect without --capture" });
  return { upstreams, violations };
}

/** Defaults `inbound` to `auto`, because capture blocks direct access to the application's port. */
export function withCaptureInbound(entry: InboundInstanceSettings): InboundInstanceSettings {
  const hasPort = entry.port !== undefined || entry.ports !== undefined;
  return hasPort ? { ...entry, inbound: entry.inbound ?? "auto" } : entry;
}
