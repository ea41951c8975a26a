import type { ControlPlaneAccessSettings } from "../../client/control-plane-access.ts";
import type { EntryFormat } from "./core/stored-instance.ts";
import type { MirrorDirection } from "./service-mirror.ts";

/** A Weir service, and the folder of the external registry that it is mirrored with. */
export interface MirroredPair {
  readonly namespace: string;
  readonly service: string;
  /** The folder's path, without a trailing slash. */
  readonly path: string;
}

export interface StoreConfig {
  readonly kind: "etcd" | "zookeeper";
  /** `host:port` of each server. */
  readonly servers: readonly string[];
  /** The connection is plaintext if no file is set. */
  readonly tls: Pick<ControlPlaneAccessSettings, "ca" | "cert" | "key" | "serverName">;
  readonly user: { readonly name: string; readonly passwordFile: string } | undefined;
}

/** The settings of a mirror that are independent of how it authenticates and connects. */
export interface MirrorSettings {
  /** `host:port` of each control plane replica. */
  readonly servers: readonly string[];
  readonly pairs: readonly MirroredPair[];
  readonly format: EntryFormat;
  /** Whether the user chose `format`. Otherwise it is only the default for an empty folder. */
  readonly isFormatGiven: boolean;
  /** How long clients may use a removed entry; `undefined` for the format's default. */
  readonly clientCacheMs: number | undefined;
  readonly direction: MirrorDirection;
  /** If set, the mirror only removes the entries and instances that mirrors created. */
  readonly isRemoval: boolean;
  /** The name that identifies the external registry in Weir. */
  readonly registry: string;
  /** The name that identifies this mesh in the external registry. Default: the ID that the control plane reports. */
  readonly mesh: string | undefined;
  /** See `MirroredService`. */
  readonly readersMachine?: string | undefined;
}

export interface MirrorConfig extends MirrorSettings {
  readonly access: ControlPlaneAccessSettings;
  readonly store: StoreConfig;
  readonly logFormat: LogFormat;
}

type LogFormat = "auto" | "text" | "json" | "ecs";

/** The registry that services are migrating from. */
export interface SourceRegistry {
  readonly kind: "consul" | "eureka";
  /** The base URL, without credentials or a trailing slash. */
  readonly url: string;
  /** Paths of PEM files. If `undefined`, the system's CAs and no client certificate are used. */
  readonly ca: string | undefined;
  readonly cert: string | undefined;
  readonly key: string | undefined;
  /** The user name for Eureka's basic authentication. */
  readonly user: string | undefined;
  /** The file that contains the Consul token or the Eureka password. */
  readonly secretFile: string | undefined;
  /** The token or password, if it comes from an environment variable. */
  readonly secret: string | undefined;
}

export interface MigrationConfig
  extends Pick<
    MirrorConfig,
    "servers" | "access" | "clientCacheMs" | "isRemoval" | "readersMachine" | "logFormat"
  > {
  readonly from: SourceRegistry;
  /** Identifies the mesh in the source registry, and that registry in Weir. Default: the mesh's ID, and the kind. */
  readonly name: string | undefined;
  /** The Weir namespace to migrate into. The source registry has no namespaces. */
  readonly namespace: string;
  /** The services to migrate, by their name in either registry; empty for all services. */
  readonly services: readonly string[];
}
