export const MIRROR_KIND = "Mirror";

/** The registry of the Kubernetes controllers, whose paths name their clusters. */
export const KUBERNETES_REGISTRY = "kubernetes";

export const MIRROR_PATH: RegExp = /^[^=]+=./s;

/** The paths of an external registry to which a mirror copies instances. */
export interface MirrorTask {
  readonly registry: string;
  /** Each service with its path, as `NAMESPACE/SERVICE=PATH`. */
  readonly paths: readonly string[];
}

export interface MirrorSpec {
  /** Each service of the resource's namespace with its path, as `SERVICE=PATH`. */
  readonly paths: readonly string[];
}

/** @returns `undefined` unless the text is `SERVICE=PATH` */
export function parseMirrorPath(
  text: string,
): { readonly service: string; readonly path: string } | undefined {
  const at = text.indexOf("=");
  return MIRROR_PATH.test(text)
    ? { service: text.slice(0, at), path: text.slice(at + 1) }
    : undefined;
}
