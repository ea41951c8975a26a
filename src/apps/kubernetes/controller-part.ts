import type { ClientDependencies } from "../../client/client-dependencies.ts";
import type { MetricsBuilder } from "../../shared/core/metrics-text.ts";
import type { KubernetesApi } from "../../shared/kubernetes/kubernetes-api-types.ts";
import type { CertificateCheck } from "./gateways/core/listeners.ts";
import type { PodControlPlaneConfig } from "./injection/core/pod-access.ts";

export interface ControllerDependencies extends ClientDependencies {
  readonly kubernetes: KubernetesApi;
  /** Returns the pods' control plane settings. Root rotation changes the CA pin, but older pins stay valid. */
  readonly ofPods: () => PodControlPlaneConfig;
  readonly checkCertificate: CertificateCheck;
}

export interface ControllerPart {
  /** Returns the reasons why this part of the controller is not ready; empty if it is ready. */
  whyNotReady(): readonly string[];
  writeMetrics(text: MetricsBuilder): void;
  /** Stops the part, and leaves its objects in place for the next controller. */
  stop(): void | Promise<void>;
}
