/** Metadata of an instance: the name of its pod, whether the controller or the pod's agent registered it. */
export const POD_KEY = "kubernetes.pod";

/** Metadata of an instance that a controller registered: the name of its cluster. */
export const CLUSTER_KEY = "kubernetes.cluster";
