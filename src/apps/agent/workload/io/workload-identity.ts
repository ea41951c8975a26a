import type { MeshIdentity, Svid } from "../../../../identity/mesh-identity.ts";
import type { ClusterTrust } from "../../../../shared/core/trust.ts";

export interface WorkloadIdentity {
  svid(): Svid;
  trust(): ClusterTrust;
  /** Calls `listener` after the certificate or the roots change. @returns a function that unsubscribes */
  onChange(listener: () => void): () => void;
}

export function createWorkloadIdentity(mesh: MeshIdentity, first: Svid): WorkloadIdentity {
  const svid = (): Svid => mesh.svids().find(({ id }) => id === first.id) ?? first;
  const content = (): string => svid().cert + mesh.trust().roots;
  return {
    svid,
    trust: () => mesh.trust(),
    onChange(listener) {
      let known = content();
      return mesh.onChange(() => {
        if (content() === known) return;
        known = content();
        listener();
      });
    },
  };
}
