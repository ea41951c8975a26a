import { generateKeyPairSync, randomUUID } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Program, Stage } from "../../e2e/harness/stage.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { TestCa } from "../../support/identity/certificates.ts";
import { runCommand } from "../../support/programs/run-command.ts";
import { type KubernetesApiAccess, TestKubernetesApi } from "./api.ts";
import { builtInImages, type FakeImage } from "./images.ts";
import {
  containerFilePaths,
  type KubeletSettings,
  type RunningContainer,
} from "./kubelet/files.ts";
import { API_SERVICE_IP, isInTestNamespaces, NODE_IP, SERVICE_RANGE } from "./network.ts";
import { packImages } from "./node/pack-images.ts";
import { RealKubernetesNode } from "./node/real-node.ts";
import { installKubernetes } from "./programs.ts";

const KUBELET = fileURLToPath(new URL("kubelet/main.ts", import.meta.url));

const ETCD_URL = "http://127.0.0.1:2379";
const API_PORT = 6443;

/** An API server needs 3 s to start on an idle machine, and a minute on an overloaded machine. */
const START_TIMEOUT_MS = 180_000;

export interface KubernetesOptions {
  /** What the fake kubelet runs, by image name without path or tag. Other images run nothing but report ready. */
  readonly images?: Readonly<Record<string, FakeImage>>;
  /** Starts only etcd and the API server. The scenario must write pod statuses and EndpointSlices itself. */
  readonly isBare?: boolean;
  /** Uses a real kubelet instead of the fake kubelet, with the images that `node/images.sh` builds. */
  readonly hasRealNode?: boolean;
  /** Starts no node, because the scenario adds real ones. The flags override those of the two programs. */
  readonly ownNodes?: { readonly apiFlags: Flags; readonly controllerFlags: Flags };
}

type Flags = Readonly<Record<string, string | number | boolean>>;

export interface ContainerRef {
  readonly namespace: string;
  readonly pod: string;
  readonly container: string;
}

/** A real Kubernetes control plane with one real node, two fake nodes or the scenario's own. Stops when the stage closes. */
export class KubernetesCluster {
  readonly api: TestKubernetesApi;
  readonly access: KubernetesApiAccess;
  /** Path of an administrator's kubeconfig. */
  readonly kubeconfig: string;
  /** The environment for programs that call `kubectl` or read `KUBECONFIG`. */
  readonly env: Readonly<Record<string, string>>;
  /** The folder of the Kubernetes binaries. */
  readonly programs: string;
  readonly #stage: Stage;
  readonly #folder: string;
  readonly #ca: TestCa;
  readonly #apiFlags: readonly string[];
  #apiServer: Program | undefined;
  #node: RealKubernetesNode | undefined;

  private constructor(stage: Stage, programs: string, apiFlags: Flags = {}) {
    this.#stage = stage;
    this.programs = programs;
    this.#folder = join(stage.directory, "cluster");
    mkdirSync(this.#folder);
    this.#ca = new TestCa(this.#folder);
    this.access = { url: `https://${NODE_IP}:${API_PORT}`, token: randomUUID(), ca: this.#ca.pem };
    this.api = new TestKubernetesApi(this.access);
    this.kubeconfig = this.writeKubeconfig("admin", this.access.token);
    const path = `${programs}:${process.env["PATH"]}`;
    this.env = { PATH: path, HOME: this.#folder, KUBECONFIG: this.kubeconfig };
    const names = `IP:${NODE_IP},IP:${API_SERVICE_IP},DNS:kubernetes.default.svc,DNS:kubernetes.default.svc.cluster.local`;
    const { cert, key } = this.#ca.issue({ names });
    const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
    const signer = this.#write("signer.key", privateKey.export({ type: "pkcs1", format: "pem" }));
    const users = this.#write("users.csv", `${this.access.token},admin,admin,system:masters\n`);
    this.#apiFlags = flags({
      "advertise-address": NODE_IP,
      "authorization-mode": "RBAC",
      "bind-address": NODE_IP,
      "etcd-servers": ETCD_URL,
      "kubelet-preferred-address-types": "InternalIP",
      "secure-port": API_PORT,
      "service-account-issuer": "https://kubernetes.default.svc.cluster.local",
      "service-account-key-file": signer,
      "service-account-signing-key-file": signer,
      "service-cluster-ip-range": SERVICE_RANGE,
      "tls-cert-file": cert,
      "tls-private-key-file": key,
      "token-auth-file": users,
      ...apiFlags,
    });
  }

  /** Must be called from a scenario that `runInNamespaces` started. */
  static async start(stage: Stage, options: KubernetesOptions = {}): Promise<KubernetesCluster> {
    if (!isInTestNamespaces())
      throw new Error("a cluster starts only in a scenario of runInNamespaces");
    const cluster = new KubernetesCluster(
      stage,
      await installKubernetes(),
      options.ownNodes?.apiFlags,
    );
    const data = join(cluster.#folder, "etcd");
    cluster.launch("etcd", flags({ "data-dir": data, "unsafe-no-fsync": true }));
    await cluster.startApiServer();
    if (options.isBare !== true) {
      cluster.#startControllers(options);
      if (options.hasRealNode) await cluster.#startNode();
      else if (options.ownNodes === undefined) await cluster.#startStandIn(options.images ?? {});
      await cluster.#until("/api/v1/namespaces/default/serviceaccounts/default");
    }
    stage.note("Kubernetes is up");
    return cluster;
  }

  /** @returns stdout. @throws Error with stderr */
  kubectl(args: readonly string[], input = ""): Promise<string> {
    return this.#run(["kubectl", ...args], input);
  }

  /** @returns stdout. @throws Error with stderr */
  helm(args: readonly string[]): Promise<string> {
    return this.#run(["helm", ...args]);
  }

  /** Applies objects, given as YAML or as values, with server-side apply. */
  async apply(objects: string | readonly object[]): Promise<void> {
    const list = { apiVersion: "v1", kind: "List", items: objects };
    const input = typeof objects === "string" ? objects : JSON.stringify(list);
    await this.kubectl(["apply", "--server-side", "--force-conflicts", "--filename=-"], input);
  }

  /** @returns the path of a kubeconfig that uses `token`, for example from `kubectl create token` */
  writeKubeconfig(name: string, token: string): string {
    const cluster = { server: this.access.url, "certificate-authority": this.#ca.path };
    const config = {
      apiVersion: "v1",
      kind: "Config",
      clusters: [{ name, cluster }],
      users: [{ name, user: { token } }],
      contexts: [{ name, context: { cluster: name, user: name } }],
      "current-context": name,
    };
    return this.#write(`${name}.kubeconfig`, JSON.stringify(config));
  }

  /** Kills the API server; etcd keeps its data. */
  async stopApiServer(): Promise<void> {
    this.#apiServer?.signal("SIGKILL");
    await this.#apiServer?.exited;
  }

  /** Resolves when the API server is ready. */
  async startApiServer(): Promise<void> {
    this.#apiServer = this.launch("kube-apiserver", this.#apiFlags);
    await this.#until("/readyz");
  }

  /** Runs a command in a container, like `kubectl exec`. @returns stdout */
  exec(name: ContainerRef, command: readonly string[]): Promise<string> {
    const { namespace, pod, container } = name;
    if (this.#node === undefined) return this.#run([...this.#running(name).within, ...command]);
    return this.kubectl(["exec", "-n", namespace, pod, "-c", container, "--", ...command]);
  }

  /** Returns a container's logs across all its restarts. */
  logs(name: ContainerRef): string {
    return readFileSync(containerFilePaths(this.#stage.directory, name).log, "utf8");
  }

  /** Returns the pid of the container's first process. */
  pid(name: ContainerRef): number {
    return this.#node?.pid(name.pod) ?? this.#running(name).pid;
  }

  /** Simulates a power cut: kills the real node and the API server, and restarts both with their data. */
  async cutPower(): Promise<void> {
    await Promise.all([this.#node?.cutPower(), this.stopApiServer()]);
    await this.startApiServer();
    this.#node?.boot();
  }

  async #startNode(): Promise<void> {
    this.#node = new RealKubernetesNode(this.#stage, this.programs, this.kubeconfig);
    await packImages([this.#node]);
    this.#node.boot();
    await this.apply(this.#node.volumes());
    await this.#until("/api/v1/nodes/node");
  }

  #running(name: ContainerRef): RunningContainer {
    const { running } = containerFilePaths(this.#stage.directory, name);
    return JSON.parse(readFileSync(running, "utf8")) as RunningContainer;
  }

  #startControllers({ hasRealNode, ownNodes }: KubernetesOptions): void {
    this.launch(
      "kube-controller-manager",
      flags({
        // The node lifecycle controller would evict the pods of fake nodes, which renew no lease.
        controllers: hasRealNode || ownNodes ? "*" : "*,-node-lifecycle-controller",
        "flex-volume-plugin-dir": join(this.#folder, "volume-plugins"),
        "kube-api-burst": 500,
        "kube-api-qps": 250,
        kubeconfig: this.kubeconfig,
        "leader-elect": false,
        // Watches can take a minute to resume after an API server restart. A shorter period would mark pods not ready.
        "node-monitor-grace-period": "10m",
        "root-ca-file": this.#ca.path,
        "secure-port": 0,
        "service-account-private-key-file": join(this.#folder, "signer.key"),
        ...ownNodes?.controllerFlags,
      }),
    );
  }

  async #startStandIn(images: Readonly<Record<string, FakeImage>>): Promise<void> {
    const settings: KubeletSettings = {
      access: this.access,
      folder: this.#stage.directory,
      images: { ...builtInImages(this.#folder), ...images },
    };
    this.#stage.script("kubelet", KUBELET, [this.#write("kubelet.json", JSON.stringify(settings))]);
    await this.#until("/api/v1/nodes/node-b");
  }

  /** Starts one of the Kubernetes binaries beside the API server. */
  launch(name: string, args: readonly string[]): Program {
    const program = this.#stage.spawnCommand(name, [join(this.programs, name), ...args]);
    // Kill the process, because a graceful shutdown waits for open watches.
    this.#stage.onClose(() => void program.signal("SIGKILL"));
    return program;
  }

  async #until(path: string): Promise<void> {
    await waitUntil(path, () => this.api.call("GET", path), { timeoutMs: START_TIMEOUT_MS });
  }

  #write(name: string, content: string | Buffer): string {
    const path = join(this.#folder, name);
    writeFileSync(path, content, { mode: 0o600 });
    return path;
  }

  #run([program = "", ...args]: readonly string[], input = ""): Promise<string> {
    return runCommand(program, args, { env: this.env, input });
  }
}

function flags(values: Flags): string[] {
  return Object.entries(values).map(([name, value]) => `--${name}=${value}`);
}
