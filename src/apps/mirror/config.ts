import type { ControlPlaneAccessSettings } from "../../ports/control-plane-access.ts";
import type { EntryFormat } from "./core/stored-instance.ts";
import type { Direction } from "./service-mirror.ts";

/** A service, and the folder that lists the same instances. */
export interface MirroredPair {
  readonly namespace: string;
  readonly service: string;
  /** Of the folder, without a slash at its end. */
  readonly path: string;
}

/** How to reach the other registry. */
export interface StoreConfig {
  readonly kind: "etcd" | "zookeeper";
  /** `host:port` of each server. */
  readonly servers: readonly string[];
  /** Without any file: plaintext. */
  readonly tls: Pick<ControlPlaneAccessSettings, "ca" | "cert" | "key" | "serverName">;
  readonly user: { readonly name: string; readonly passwordFile: string } | undefined;
}

/** What a mirror does, however it reaches both registries. */
export interface MirrorTask {
  /** `host:port` of replicas of the control plane. */
  readonly servers: readonly string[];
  readonly pairs: readonly MirroredPair[];
  readonly format: EntryFormat;
  readonly direction: Direction;
  /** Only removes what mirrors wrote. */
  readonly isRemoval: boolean;
  /** Names the other registry in Weir. */
  readonly registry: string;
  /** Names this mesh in the other registry; empty for the only one. */
  readonly mesh: string;
}

/** What `weir mirror` was asked to do. */
export interface MirrorConfig extends MirrorTask {
  readonly access: ControlPlaneAccessSettings;
  readonly store: StoreConfig;
  readonly logFormat: LogFormat;
}

type LogFormat = "auto" | "text" | "json" | "ecs";

/** The registry that a team leaves. */
export interface FormerRegistry {
  readonly kind: "consul" | "eureka";
  /** Without secrets, and without a slash at its end. */
  readonly url: string;
  /** Files in PEM; `undefined` for the system's CAs and no certificate. */
  readonly ca: string | undefined;
  readonly cert: string | undefined;
  readonly key: string | undefined;
  /** For Eureka's basic authentication. */
  readonly user: string | undefined;
  /** The file with Consul's token, or the user's password. */
  readonly secretFile: string | undefined;
  /** The same from a variable. */
  readonly secret: string | undefined;
}

/** What `weir migrate` was asked to do. */
export interface MigrationConfig {
  /** `host:port` of replicas of the control plane. */
  readonly servers: readonly string[];
  readonly access: ControlPlaneAccessSettings;
  readonly from: FormerRegistry;
  /** Of Weir: the other registry has none. */
  readonly namespace: string;
  /** Under either name; empty for all. */
  readonly services: readonly string[];
  /** Only removes what migrations wrote. */
  readonly isRemoval: boolean;
  readonly logFormat: LogFormat;
}
