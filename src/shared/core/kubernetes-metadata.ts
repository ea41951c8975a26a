/** Set by both the controller and the pod's agent. */
export const POD_KEY = "kubernetes.pod";

/** Set on instances that a controller registered. */
export const CLUSTER_KEY = "kubernetes.cluster";

/** The metadata key for the pod's Kubernetes condition. Unlike the instance's state, a drain does not hide it. */
export const CONDITION_KEY = "kubernetes.condition";

/** The condition and readiness value of a pod that its Service no longer selects. */
export const UNSELECTED_CONDITION = "unselected";
