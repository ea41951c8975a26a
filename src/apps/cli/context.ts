import type { ControlPlaneApi } from "../../api/control-plane-api.ts";
import type { ControlPlaneAccessSettings } from "../../client/control-plane-access.ts";
import type { ControlPlaneClient } from "../../client/control-plane-client.ts";
import type { PortInspector } from "../../diagnosis/check-probe.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import type { StopSignal } from "../../shared/core/signals.ts";
import type { KubernetesApi } from "../../shared/kubernetes/kubernetes-api-types.ts";
import type { LocalNetwork } from "../../shared/network/local-network-types.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import type { SendResult } from "../control-plane/alarms/alarm-channel.ts";
import type { Revision } from "../control-plane/resources/core/revision.ts";
import type { BackupFolder } from "./backup/backup-folder.ts";
import type { MethodCaller } from "./call/method-caller.ts";
import type { ComposeHost } from "./compose/compose-host.ts";
import type { LocalIdentityStore } from "./identity/local-identity.ts";
import type { Systemd } from "./systemd/systemd.ts";

/**
 * The external dependencies of CLI commands. Only main.ts creates a real context; tests run commands with a fake
 * control plane and a fake terminal.
 */
export interface CliContext {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly terminal: Terminal;
  readonly clock: Clock;
  readonly signals: ProcessSignals;
  readonly systemd: Systemd;
  /** The release, followed in a build by `+` and the commit. */
  readonly version: string;
  /** The commit that this program was built from, or `unknown`. */
  readonly commit: () => Promise<string>;
  /** @param address `host:port` of a control plane. */
  connect(address: string, access: ControlPlaneAccessSettings): Promise<ControlPlaneApi>;
  /** Creates a client for streams, which fail over automatically. @param addresses `host:port` of replicas */
  client(
    addresses: readonly string[],
    access: ControlPlaneAccessSettings,
  ): Promise<ControlPlaneClient>;
  /** Joins the mesh of a control plane, to call methods of one of its services. @throws MeshError */
  openMethods(
    addresses: readonly string[],
    access: ControlPlaneAccessSettings,
    service: { readonly namespace: string; readonly service: string },
  ): Promise<MethodCaller>;
  /** Returns the probe with which `weir check` examines ports and certificates. */
  checkProbe(): Promise<PortInspector>;
  /** For `weir check --kubernetes`. @throws MeshError INVALID_ARGUMENT if no cluster is configured */
  kubernetes(choice: {
    readonly kubeconfig?: string;
    readonly context?: string;
  }): Promise<KubernetesApi>;
  network(): Promise<LocalNetwork>;
  /** Returns the IP addresses of a host name. */
  readonly resolveHost: (name: string) => Promise<string[]>;
  localIdentity(): Promise<LocalIdentityStore>;
  /** Loads the configured or default identity. `connect` and `client` load it automatically. @throws MeshError */
  withIdentity(
    addresses: readonly string[],
    access: ControlPlaneAccessSettings,
  ): Promise<ControlPlaneAccessSettings>;
  /** The control plane addresses that `weir join` stored with the configured identity, if any. */
  joinedServers(access: ControlPlaneAccessSettings): readonly string[];
  /** The services of the configured identity or client certificate, if any. */
  identityServices(access: ControlPlaneAccessSettings): readonly ServiceKey[];
  newId(): string;
  /** Sends a test message over each channel of an alarms file, by name. @throws MeshError INVALID_ARGUMENT */
  testAlarms(path: string, cluster: string): Promise<ReadonlyMap<string, SendResult>>;
  /** @throws MeshError INVALID_ARGUMENT when the file cannot be read */
  readText(path: string, maxMib?: number): Promise<string>;
  /** Reads a file, stdin for `-`, or a folder's YAML and JSON files. @throws MeshError INVALID_ARGUMENT */
  readDocuments(path: string, maxMib: number): Promise<{ path: string; text: string }[]>;
  /** The resources in a file of a server's state directory. @throws MeshError */
  readPolicies(path: string): Promise<readonly Pick<Revision, "key" | "spec">[]>;
  backupFolder(path: string): Promise<BackupFolder>;
  composeHost(): Promise<ComposeHost>;
  /** Fetches a page from an agent's admin port. @throws MeshError UNREACHABLE */
  agentPage(
    address: string,
    path: string,
    access: ControlPlaneAccessSettings,
  ): Promise<{ readonly status: number; readonly body: string }>;
}

/** Results go to `out` (stdout), messages for people to `say` (stderr). */
export interface Terminal {
  readonly hasColours: boolean;
  /** The current size in characters; `undefined` unless the output is a terminal with cursor control. */
  size(): { readonly rows: number; readonly columns: number } | undefined;
  out(text: string): void;
  /** Prints one line for the user. @param level its priority in the systemd journal */
  say(line: string, level?: "warn" | "error"): void;
}

/** Access to process signals. Until a command calls `stop`, a signal terminates the process as usual. */
export interface ProcessSignals {
  /** Resolves at the first of these signals, by default `STOP_SIGNALS`; a second one ends the process at once. */
  stop(signals?: readonly StopSignal[]): Promise<StopSignal>;
  onHangup(listener: () => void): void;
}
