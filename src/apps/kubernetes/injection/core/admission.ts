import { MeshError } from "../../../../shared/core/mesh-error.ts";
import { AGENT_CONTAINER, AGENT_LABEL } from "../../../../shared/kubernetes/core/pod-readiness.ts";
import { type InjectionOptions, injectAgent } from "./inject.ts";
import type { Pod } from "./pod.ts";

/** The `response` of an AdmissionReview, with its patch not yet encoded. */
export interface Admission {
  readonly allowed: boolean;
  readonly patch?: readonly { op: string; path: string; value?: unknown }[];
  readonly warnings?: readonly string[];
  readonly status?: { readonly code: number; readonly message: string };
}

export function needsInjection(pod: Pod): boolean {
  const hasAgent = pod.spec.initContainers?.some(({ name }) => name === AGENT_CONTAINER);
  return !hasAgent && pod.metadata?.labels?.[AGENT_LABEL] === "true";
}

/** Injects an agent into a pod that requests one and has none. Works without the pod's name, which may not be set yet. */
export function reviewPod(pod: Pod, injection: InjectionOptions): Admission {
  if (!needsInjection(pod)) return { allowed: true };
  try {
    const { edits, warnings } = injectAgent(pod, injection);
    const patch = edits.map((edit) => ({ ...edit, path: edit.path.map(pointerStep).join("") }));
    return { allowed: true, patch, warnings: warnings.map((text) => `weir: ${text}`) };
  } catch (error) {
    if (!(error instanceof MeshError)) throw error;
    const message = `this pod cannot get an agent: ${error.message}`;
    return { allowed: false, status: { code: 422, message } };
  }
}

/** Escapes one JSON Pointer segment. Source: RFC 6901, 3. */
function pointerStep(step: string | number): string {
  return `/${String(step).replaceAll("~", "~0").replaceAll("/", "~1")}`;
}
