/** The metadata key for the pod's name. Both the controller and the pod's agent set it. */
export const KUBE_POD_KEY = "kubernetes.pod";

/** The metadata key for the cluster's name. Set on instances that a Kubernetes controller registered. */
export const KUBE_CLUSTER_KEY = "kubernetes.cluster";

/** The metadata key for a digest of the cluster's CA certificate. A pod's agent sets it, because it knows no cluster name. */
export const KUBE_CA_KEY = "kubernetes.ca";

/** The metadata key for the pod's Kubernetes condition. Unlike the instance's state, a drain does not hide it. */
export const POD_CONDITION_KEY = "kubernetes.condition";

/** The value that marks a pod that its Service no longer selects. Used as the condition and as the readiness. */
export const UNSELECTED_CONDITION = "unselected";
