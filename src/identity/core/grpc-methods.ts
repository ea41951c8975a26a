/** Converts between the gRPC methods of access rules and the paths that their calls have. */

export interface GrpcMethod {
  /** The full name, such as `shop.v1.Orders`. */
  readonly service: string;
  /** Default: all methods of the service. */
  readonly method?: string | undefined;
}

/** Limits the text that a caller can make agents and replicas remember. */
const MAX_PATH_LENGTH = 200;

const CALL_PATH = /^\/([A-Za-z_][\w.]*)\/([A-Za-z_]\w*)$/;

/** Returns the entry of a rule's `paths` that matches the calls of a method. */
export function grpcPathPattern({ service, method = "*" }: GrpcMethod): string {
  return `/${service}/${method}`;
}

/** @returns `undefined` if no rule can name the path as one gRPC method */
export function grpcMethodAt(path: string): GrpcMethod | undefined {
  const [, service, method] = (path.length <= MAX_PATH_LENGTH && CALL_PATH.exec(path)) || [];
  return service === undefined ? undefined : { service, method };
}

/** @param json a stored Access, which may be invalid if another release or a NATS client wrote it */
export function hasGrpcRules(json: string): boolean {
  const allow: unknown = JSON.parse(json)?.allow;
  return Array.isArray(allow) && allow.some((rule) => rule?.grpc !== undefined);
}
