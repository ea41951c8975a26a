/** Where Kubernetes mounts the credentials of a pod's service account. */
export const ACCOUNT_FOLDER = "/var/run/secrets/kubernetes.io/serviceaccount";
