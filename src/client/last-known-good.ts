import type { ResumeToken } from "../discovery/core/update.ts";
import type { Endpoint } from "../shared/core/endpoint.ts";
import type { ServiceDefaults } from "../shared/core/instance.ts";
import type { DeliveredResource, ResourcesRevision } from "../shared/core/resource.ts";
import type { OriginPosition } from "../shared/core/version-vector.ts";

export interface SavedService {
  readonly namespace: string;
  readonly service: string;
  readonly defaults?: ServiceDefaults;
  readonly resources?: readonly DeliveredResource[];
  readonly resourcesPosition?: ResourcesRevision;
  readonly endpoints: readonly Endpoint[];
  readonly resume: ResumeToken;
}

export interface AgentSnapshot {
  readonly services: readonly SavedService[];
  /** The version vector of this state. The next replica that the agent uses must not be behind it. */
  readonly positions: readonly OriginPosition[];
}

export interface SavedAgentSnapshot extends AgentSnapshot {
  /** Milliseconds since 1970. */
  readonly savedAtWallMs: number;
}

/** An agent's saved state, so that it can start while the control plane is unreachable. */
export interface AgentSnapshotStore {
  /** @returns `undefined` when nothing was saved, or the file is damaged. */
  load(): SavedAgentSnapshot | undefined;
  /**
   * @param known must never be modified, because the next save is compared with it.
   * @throws MeshError STORAGE_FAILED; the previously saved state is kept then.
   */
  save(known: AgentSnapshot): Promise<void>;
  /** Leaves the saved state in a form that earlier releases can read. Never rejects. */
  close?(): Promise<void>;
}
