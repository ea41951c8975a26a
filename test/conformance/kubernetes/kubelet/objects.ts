/** The fields of Kubernetes objects that the fake kubelet reads. */
import type { ApiObject } from "../api.ts";

export interface Action {
  exec?: { command: string[] };
  httpGet?: { port: number | string; path?: string; scheme?: string };
  tcpSocket?: { port: number | string };
  sleep?: { seconds: number };
}

/** A container probe, with the defaults that the API server fills in. */
export interface Probe extends Action {
  initialDelaySeconds?: number;
  periodSeconds: number;
  timeoutSeconds: number;
  failureThreshold: number;
}

export interface SecurityContext {
  runAsUser?: number;
  runAsGroup?: number;
  fsGroup?: number;
  readOnlyRootFilesystem?: boolean;
  sysctls?: { name: string; value: string }[];
}

export interface Reference {
  name: string;
  optional?: boolean;
}

export interface Variable {
  name: string;
  value?: string;
  valueFrom?: {
    fieldRef?: { fieldPath: string };
    secretKeyRef?: Reference & { key: string };
    configMapKeyRef?: Reference & { key: string };
  };
}

export interface ContainerSpec {
  name: string;
  image: string;
  command?: string[];
  args?: string[];
  workingDir?: string;
  env?: Variable[];
  envFrom?: { secretRef?: Reference; configMapRef?: Reference }[];
  ports?: { name?: string; containerPort: number }[];
  volumeMounts?: { name: string; mountPath: string; subPath?: string; readOnly?: boolean }[];
  restartPolicy?: "Always";
  securityContext?: SecurityContext;
  startupProbe?: Probe;
  readinessProbe?: Probe;
  livenessProbe?: Probe;
  lifecycle?: { preStop?: Action };
}

export interface KeysSource extends Reference {
  secretName?: string;
  items?: { key: string; path: string }[];
  defaultMode?: number;
}

export interface FileSource {
  secret?: KeysSource;
  configMap?: KeysSource;
  downwardAPI?: { items: { path: string; fieldRef: { fieldPath: string } }[] };
  serviceAccountToken?: { path: string; audience?: string; expirationSeconds: number };
}

export interface VolumeSpec extends FileSource {
  name: string;
  emptyDir?: object;
  persistentVolumeClaim?: { claimName: string };
  projected?: { sources: FileSource[]; defaultMode?: number };
}

export interface PodObject extends ApiObject {
  spec: {
    nodeName?: string;
    hostname?: string;
    serviceAccountName: string;
    restartPolicy: "Always" | "OnFailure" | "Never";
    securityContext?: SecurityContext;
    initContainers?: ContainerSpec[];
    containers: ContainerSpec[];
    volumes?: VolumeSpec[];
  };
}

/** A Secret or a ConfigMap. */
export interface DataObject extends ApiObject {
  data?: Record<string, string>;
}

export interface ServiceObject extends ApiObject {
  spec: {
    type: string;
    clusterIP?: string;
    ports?: { name?: string; port: number; protocol: string }[];
  };
  status: { loadBalancer?: { ingress?: object[] } };
}

export interface SliceObject extends ApiObject {
  addressType: string;
  ports?: { name?: string; port: number }[] | null;
  endpoints?:
    | {
        addresses: string[];
        hostname?: string;
        conditions?: { ready?: boolean; serving?: boolean };
      }[]
    | null;
}
