type MethodApi<Method> = Method extends {
  requestSerialize(request: infer Request): unknown;
  responseDeserialize(bytes: never): infer Response;
}
  ? (request: Request, timeoutMs?: number) => Promise<Response>
  : never;

/** The unary methods of a generated service definition, as promises of its messages. */
export type UnaryApi<Definition> = {
  readonly [Name in keyof Definition]: MethodApi<Definition[Name]>;
};
