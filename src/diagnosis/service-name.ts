import { DEFAULT_NAMESPACE } from "../shared/core/names.ts";

/** Formats a service name for the command line, omitting the default namespace. */
export function cliServiceName({ namespace, name }: { namespace: string; name: string }): string {
  return namespace === DEFAULT_NAMESPACE ? name : `${namespace}/${name}`;
}

/** Like `cliServiceName`, for `NAMESPACE/NAME`. */
export function cliNameOfKey(key: string): string {
  const prefix = `${DEFAULT_NAMESPACE}/`;
  return key.startsWith(prefix) ? key.slice(prefix.length) : key;
}
