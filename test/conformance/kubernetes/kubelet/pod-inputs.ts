import { randomUUID } from "node:crypto";
import * as fs from "node:fs";
import { dirname, join } from "node:path";
import type { TestKubernetesObject } from "../api.ts";
import { API_SERVICE_IP, NODE_IP } from "../network.ts";
import type {
  ContainerSpec,
  EnvVarSpec,
  ObjectReference,
  PodObject,
  VolumeFileSource,
} from "./objects.ts";
import type { FakeNodeState } from "./shared.ts";

type Entries = [string, string | Buffer][];

/** The fraction of a token's lifetime after which it is renewed, as in the kubelet. */
const RENEW_AT = 0.8;

/** Provides a pod's volumes and environment from the API. Methods throw if a referenced object is missing. */
export class PodEnvironment {
  readonly folder: string;
  readonly ip: string;
  readonly #node: FakeNodeState;
  readonly #pod: PodObject;
  readonly #volumes = new Map<string, string>();
  readonly #written = new Map<string, string>();
  readonly #tokens = new Map<object, { token: string; renewAtMs: number }>();

  constructor(node: FakeNodeState, pod: PodObject, ip: string) {
    this.#node = node;
    this.#pod = pod;
    this.ip = ip;
    this.folder = join(node.folder, "volumes", pod.metadata.uid);
    fs.mkdirSync(join(this.folder, ".root"), { recursive: true });
  }

  /** Returns a volume's folder. Valid only after `refresh`. */
  volume(name: string): string {
    return this.#volumes.get(name) ?? join(this.folder, name);
  }

  /** Creates the volumes, or brings their files up to date. */
  async refresh(): Promise<void> {
    for (const volume of this.#pod.spec.volumes ?? []) {
      const { name, persistentVolumeClaim: claim, emptyDir, projected } = volume;
      if (claim !== undefined && !this.#volumes.has(name)) {
        const path = `${this.#namespacePath}/persistentvolumeclaims/${claim.claimName}`;
        const { metadata } = await this.#node.api.call<TestKubernetesObject>("GET", path);
        this.#volumes.set(name, join(this.#node.folder, "claims", metadata.uid));
      }
      const isNew = fs.mkdirSync(this.volume(name), { recursive: true }) !== undefined;
      if (claim !== undefined || emptyDir !== undefined) {
        if (isNew) fs.chmodSync(this.volume(name), 0o777);
        continue;
      }
      const sources = await Promise.all(
        (projected?.sources ?? [volume]).map((s) => this.#files(s)),
      );
      const mode = (projected ?? volume.secret ?? volume.configMap)?.defaultMode ?? 0o644;
      this.#publish(name, sources.flat(), mode);
    }
  }

  /** The container's variables, with `$(NAME)` expanded. */
  environment({ env = [], envFrom = [] }: ContainerSpec): Record<string, string> {
    const values: Record<string, string> = {
      KUBERNETES_SERVICE_HOST: API_SERVICE_IP,
      KUBERNETES_SERVICE_PORT: "443",
    };
    for (const { secretRef, configMapRef } of envFrom) {
      for (const [key, value] of this.#data(secretRef, configMapRef)) values[key] = String(value);
    }
    for (const { name, value = "", valueFrom } of env) {
      const found =
        valueFrom === undefined ? expandVariables(value, values) : this.#valueFrom(valueFrom);
      if (found !== undefined) values[name] = found;
    }
    return values;
  }

  get #namespacePath(): string {
    return `/api/v1/namespaces/${this.#pod.metadata.namespace}`;
  }

  #valueFrom(from: NonNullable<EnvVarSpec["valueFrom"]>): string | undefined {
    if (from.fieldRef !== undefined) return this.#field(from.fieldRef.fieldPath);
    const reference = from.secretKeyRef ?? from.configMapKeyRef;
    const value = this.#data(from.secretKeyRef, from.configMapKeyRef).get(reference?.key ?? "");
    if (value !== undefined || reference?.optional === true) return value?.toString();
    throw new Error(`no value for ${JSON.stringify(from)}`);
  }

  #field(path: string): string {
    const [, dotted = path, key] = /^(.*)\['(.*)'\]$/.exec(path) ?? [];
    let value: unknown = { ...this.#pod, status: { podIP: this.ip, hostIP: NODE_IP } };
    for (const part of [...dotted.split("."), ...(key === undefined ? [] : [key])]) {
      value = (value as Record<string, unknown> | undefined)?.[part];
    }
    if (typeof value !== "object" || value === null) return String(value ?? "");
    return Object.entries(value)
      .map(([name, text]) => `${name}=${JSON.stringify(text)}`)
      .join("\n");
  }

  #data(
    secret: ObjectReference | undefined,
    configMap: ObjectReference | undefined,
  ): Map<string, Buffer> {
    const reference = secret ?? configMap;
    if (reference === undefined) throw new Error("the stand-in lacks this kind of source");
    const all = secret === undefined ? this.#node.configMaps : this.#node.secrets;
    const object = all.get(`${this.#pod.metadata.namespace}/${reference.name}`);
    if (object === undefined && reference.optional !== true) {
      throw new Error(`${reference.name} does not exist`);
    }
    const encoding = secret === undefined ? "utf8" : "base64";
    return new Map(
      Object.entries(object?.data ?? {}).map(([key, text]) => [key, Buffer.from(text, encoding)]),
    );
  }

  async #files(source: VolumeFileSource): Promise<Entries> {
    const { secret, configMap, downwardAPI, serviceAccountToken: token } = source;
    if (token !== undefined) return [[token.path, await this.#token(token)]];
    if (downwardAPI !== undefined) {
      return downwardAPI.items.map(({ path, fieldRef }) => [path, this.#field(fieldRef.fieldPath)]);
    }
    const data = this.#data(
      secret && { ...secret, name: secret.secretName ?? secret.name },
      configMap,
    );
    const { items, optional } = secret ?? configMap ?? {};
    if (items === undefined) return [...data];
    return items.flatMap(({ key, path }): Entries => {
      const content = data.get(key);
      if (content === undefined && optional !== true) throw new Error(`no key ${key}`);
      return content === undefined ? [] : [[path, content]];
    });
  }

  async #token(source: NonNullable<VolumeFileSource["serviceAccountToken"]>): Promise<string> {
    const held = this.#tokens.get(source);
    if (held !== undefined && Date.now() < held.renewAtMs) return held.token;
    const { name, uid } = this.#pod.metadata;
    const { audience, expirationSeconds } = source;
    const spec = {
      audiences: audience === undefined ? [] : [audience],
      expirationSeconds,
      boundObjectRef: { apiVersion: "v1", kind: "Pod", name, uid },
    };
    const path = `${this.#namespacePath}/serviceaccounts/${this.#pod.spec.serviceAccountName}/token`;
    const { status } = await this.#node.api.call<{ status: { token: string } }>("POST", path, {
      spec,
    });
    const renewAtMs = Date.now() + expirationSeconds * 1_000 * RENEW_AT;
    this.#tokens.set(source, { token: status.token, renewAtMs });
    return status.token;
  }

  /** Writes a volume's files atomically, like the kubelet: each file links through the `..data` symlink. */
  #publish(name: string, files: Entries, mode: number): void {
    const content = JSON.stringify(files);
    if (this.#written.get(name) === content) return;
    this.#written.set(name, content);
    const folder = this.volume(name);
    const version = `..${randomUUID()}`;
    const group = this.#pod.spec.securityContext?.fsGroup;
    fs.mkdirSync(join(folder, version));
    for (const [path, data] of files) {
      const file = join(folder, version, path);
      fs.mkdirSync(dirname(file), { recursive: true });
      fs.writeFileSync(file, data, { mode: group === undefined ? mode : mode | 0o440 });
      fs.chownSync(file, 0, group ?? 0);
    }
    fs.symlinkSync(version, join(folder, "..next"));
    fs.renameSync(join(folder, "..next"), join(folder, "..data"));
    const wanted = fs.readdirSync(join(folder, version));
    const present = fs.readdirSync(folder);
    for (const entry of wanted.filter((one) => !present.includes(one))) {
      fs.symlinkSync(join("..data", entry), join(folder, entry));
    }
    for (const entry of present.filter((one) => ![...wanted, version, "..data"].includes(one))) {
      if (entry.startsWith("..")) fs.rmSync(join(folder, entry), { recursive: true });
      else fs.unlinkSync(join(folder, entry));
    }
  }
}

/** Expands `$(NAME)` as Kubernetes does: unknown names are left unchanged, and `$$` becomes `$`. */
export function expandVariables(text: string, values: Readonly<Record<string, string>>): string {
  return text.replace(/\$\$|\$\(([^)]+)\)/g, (whole, name?: string) =>
    name === undefined ? "$" : (values[name] ?? whole),
  );
}
