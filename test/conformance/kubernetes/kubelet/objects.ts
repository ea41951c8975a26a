/** The fields of Kubernetes objects that the fake kubelet reads. */
import type { TestKubernetesObject } from "../api.ts";

export interface ProbeAction {
  exec?: { command: string[] };
  httpGet?: { port: number | string; path?: string; scheme?: string };
  tcpSocket?: { port: number | string };
  sleep?: { seconds: number };
}

/** A container probe, with the defaults that the API server fills in. */
export interface ProbeSpec extends ProbeAction {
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

export interface ObjectReference {
  name: string;
  optional?: boolean;
}

export interface EnvVarSpec {
  name: string;
  value?: string;
  valueFrom?: {
    fieldRef?: { fieldPath: string };
    secretKeyRef?: ObjectReference & { key: string };
    configMapKeyRef?: ObjectReference & { key: string };
  };
}

export interface ContainerSpec {
  name: string;
  image: string;
  command?: string[];
  args?: string[];
  workingDir?: string;
  env?: EnvVarSpec[];
  envFrom?: { secretRef?: ObjectReference; configMapRef?: ObjectReference }[];
  ports?: { name?: string; containerPort: number }[];
  volumeMounts?: { name: string; mountPath: string; subPath?: string; readOnly?: boolean }[];
  restartPolicy?: "Always";
  securityContext?: SecurityContext;
  startupProbe?: ProbeSpec;
  readinessProbe?: ProbeSpec;
  livenessProbe?: ProbeSpec;
  lifecycle?: { preStop?: ProbeAction };
}

export interface KeyedVolumeSource extends ObjectReference {
  secretName?: string;
  items?: { key: string; path: string }[];
  defaultMode?: number;
}

export interface VolumeFileSource {
  secret?: KeyedVolumeSource;
  configMap?: KeyedVolumeSource;
  downwardAPI?: { items: { path: string; fieldRef: { fieldPath: string } }[] };
  serviceAccountToken?: { path: string; audience?: string; expirationSeconds: number };
}

export interface VolumeSpec extends VolumeFileSource {
  name: string;
  emptyDir?: object;
  persistentVolumeClaim?: { claimName: string };
  projected?: { sources: VolumeFileSource[]; defaultMode?: number };
}

export interface PodObject extends TestKubernetesObject {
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
export interface SecretOrConfigMap extends TestKubernetesObject {
  data?: Record<string, string>;
}

export interface ServiceObject extends TestKubernetesObject {
  spec: {
    type: string;
    clusterIP?: string;
    ports?: { name?: string; port: number; protocol: string }[];
  };
  status: { loadBalancer?: { ingress?: object[] } };
}

export interface EndpointSliceObject extends TestKubernetesObject {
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
