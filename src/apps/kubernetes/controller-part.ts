import type { MetricsText } from "../../core/model/metrics-text.ts";
import type { ClientDependencies } from "../../ports/client-dependencies.ts";
import type { KubernetesApi } from "../../ports/kubernetes-api.ts";
import type { CertificateCheck } from "./gateways/core/listeners.ts";
import type { ControlPlaneOfPods } from "./injection/core/pod-access.ts";

/** What the controller needs from outside. */
export interface ControllerDependencies extends ClientDependencies {
  readonly kubernetes: KubernetesApi;
  /** The pin changes with each rotation of the root; former ones stay usable. */
  readonly ofPods: () => ControlPlaneOfPods;
  readonly checkCertificate: CertificateCheck;
}

/** One running job of the controller. */
export interface ControllerPart {
  /** What it still waits for; empty when it is ready. */
  whyNotReady(): readonly string[];
  writeMetrics(text: MetricsText): void;
  /** Leaves everything as it is, for the next controller. */
  stop(): void | Promise<void>;
}
